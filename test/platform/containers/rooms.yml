# Runs the service of test/rooms in deploy/swarm/stack.yml. Its routes take the gateway's port.
version: "3.8"

services:
  node:
    environment:
      HTTP_ADDR: 0.0.0.0:8080
      SEGUE_GATEWAY: 127.0.0.1:8081
      ROOMS_RELEASE: ${ROOMS_RELEASE}
      ROOMS_FAULT: ${ROOMS_FAULT}
      SEGUE_ROLLOUT_STAGE_TIME: ${SEGUE_ROLLOUT_STAGE_TIME}
      SEGUE_ROLLOUT_BAKE: ${SEGUE_ROLLOUT_BAKE}
