# One image per release of the service; nothing is fetched. "make image" builds
# the programs into dist/image first.
FROM scratch
ARG RELEASE=1.0.0
# This adds only /data, which is world-writable so that the volume works for any user.
COPY dist/image/root /
COPY dist/image/segue /segue
COPY dist/image/donation-${RELEASE} /donation
USER 65532:65532
ENV SEGUE_OPS=0.0.0.0:7951
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=2s --timeout=5s --start-period=60s --retries=3 CMD ["/segue", "healthcheck", "--ready"]
ENTRYPOINT ["/donation"]
