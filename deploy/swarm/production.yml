# Adds --production to stack.yml: mirrors, and a token for the gateway. Give both files to every deployment.
# Before you add it to a running stack, let its clients send the token, and leave memory for twice the state.
version: "3.8"

services:
  node:
    environment:
      SEGUE_PRODUCTION: "true"
      # Swarm replaces a crashed task by a new one, without its data, so neither a checkpoint nor the embedded
      # store would be read again. To survive a crash of all tasks, use PostgreSQL and SEGUE_REQUIRE_SHARED_STORE.
      SEGUE_CHECKPOINT: "false"
      SEGUE_GATEWAY_TOKEN_FILE: /run/secrets/gateway-token
    secrets:
      - {source: donation-gateway-token, target: gateway-token, uid: "65532", mode: 0400}

secrets:
  donation-gateway-token:
    external: true
