# A network with a subnet of its own choice, so that a node that was cut off can
# come back with the address that it had.
networks:
  default:
    ipam:
      config:
        - subnet: ${SEGUE_SUBNET}
