# A network with a subnet of its own choice, so that a node that was cut off can
# come back with the address that it had.
networks:
  default:
    ipam:
      config:
        - subnet: ${SEGUE_SUBNET}

# Without mirrors, a rollout must wait for the owner that is cut off.
services:
  release-1.0.0: {environment: {SEGUE_MIRRORS: "0"}}
  release-1.0.1: {environment: {SEGUE_MIRRORS: "0"}}
