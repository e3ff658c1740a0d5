# Makes Swarm give up on a rejected release sooner. Tasks that must survive keep the image's health check, because
# five probes in a row can time out on a busy machine.
version: "3.8"

services:
  node:
    healthcheck:
      start_period: 30s
      retries: 5
