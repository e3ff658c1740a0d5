# Three nodes under Docker Swarm:
#
#   segue cookie gen cookie && docker secret create donation-cookie cookie
#   segue cookie gen token && docker secret create donation-gateway-token token
#   RELEASE=1.0.0 CONFIG=$(cksum <stack.yml) docker stack deploy -c stack.yml donation
#   RELEASE=1.0.1 CONFIG=$(cksum <stack.yml) docker stack deploy -c stack.yml donation
#
# A change of RELEASE or CONFIG starts an automatic rollout.
# Clients and proxies join the network donation_default and call tasks.node:8080 with the token.
# The Routes of node.Main are at tasks.node:7952, unless HTTP_ADDR is set.
version: "3.8"

services:
  node:
    image: segue-donation:${RELEASE:?set RELEASE to the image tag}
    environment:
      SEGUE_BIND: 0.0.0.0:7946
      SEGUE_GATEWAY: 0.0.0.0:8080
      SEGUE_GATEWAY_TOKEN_FILE: /run/secrets/gateway-token
      SEGUE_ADMIN: 127.0.0.1:7950 # docker exec CONTAINER /segue status
      SEGUE_COOKIE_FILE: /run/secrets/cookie
      SEGUE_JOIN: tasks.node:7946
      SEGUE_EXPECT: 3 # a cluster forms only if tasks.node leads to none
      SEGUE_MACHINE: "{{.Node.ID}}"
      # Each task locks a numbered directory there, and the replacement of a crashed task resumes it.
      # SEGUE_PRODUCTION would require one fixed directory, which the tasks of a machine cannot share.
      STATE_DIRECTORY: /data
      SEGUE_MIRRORS: 1
      SEGUE_AUTO_ROLLOUT: "true"
      SEGUE_ROLLOUT_TRAFFIC: "true"
      SEGUE_CONFIG_REVISION: "${CONFIG:-}"
      SEGUE_ROLLOUT_GATES: answers,errors,latency
      SEGUE_ROLLOUT_RESOURCES: "true"
    secrets:
      - {source: donation-cookie, target: cookie, uid: "65532", mode: 0400}
      - {source: donation-gateway-token, target: gateway-token, uid: "65532", mode: 0400}
    volumes:
      - state:/data
      - locks:/tmp # the tasks of a machine detect each other's death through it
    stop_grace_period: 6m # exceeds the drain timeout of 5 min
    read_only: true
    cap_drop: [ALL]
    deploy:
      replicas: 3
      endpoint_mode: dnsrr
      # All new tasks start beside the old ones, and turn healthy when their rollout has passed.
      update_config: {order: start-first, parallelism: 0, failure_action: rollback}
      rollback_config: {order: start-first, parallelism: 0}

networks:
  default:
    attachable: true

secrets:
  donation-cookie:
    external: true
  donation-gateway-token:
    external: true

volumes:
  state:
  locks:
