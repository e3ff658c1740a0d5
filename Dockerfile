# One image per release of the service; nothing is fetched. "make image" builds
# the programs into dist/image first.
FROM scratch
ARG RELEASE=1.0.0
# This adds only /data and /tmp, which are world-writable so that volumes work for any user.
COPY dist/image/root /
COPY dist/image/segue /segue
COPY dist/image/donation-${RELEASE} /donation
USER 65532:65532
ENV SEGUE_OPS=0.0.0.0:7951 STATE_DIRECTORY=/data
STOPSIGNAL SIGTERM
# A new release passes only after its automatic rollout. An unhealthy task is destroyed with its
# state, so the check tolerates a minute without an answer.
HEALTHCHECK --interval=2s --timeout=5s --start-period=15m --retries=30 CMD ["/segue", "healthcheck", "--admitted"]
ENTRYPOINT ["/donation"]
