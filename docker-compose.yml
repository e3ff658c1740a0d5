# A cluster of three nodes of release 1.0.0, and with the profile "next" three
# of release 1.0.1 beside them. Run "make compose" once, then "docker compose up".
# Everything is published on the loopback interface only:
#
#   gateways   8081-8083 and, of release 1.0.1, 8091-8093, with the token in dist/secrets/gateway-token
#   routes     8181-8183 and 8191-8193, if the service gives node.Main any
#   admin API  7981-7983 and 7991-7993, with the token in dist/secrets/admin-token
#
# SEGUE_SECRETS is the directory of cookie and tokens, SEGUE_USER the user that owns
# them, SEGUE_PUBLISH the address to publish on. Release 1.0.1 rolls itself out
# unless SEGUE_AUTO_ROLLOUT is false, as in "make next". SEGUE_ROLLOUT_GATES
# and SEGUE_ROLLOUT_RESOURCES choose its gates.
# To roll out a change of configuration, run it as a second
# service in the same way, with its own SEGUE_CONFIG_REVISION.

x-node: &node
  user: ${SEGUE_USER:-65532:65532}
  scale: 3
  environment: &settings
    # These two give an image of Segue 0.7.0 the protection that later ones have by default.
    SEGUE_PRODUCTION: "true"
    SEGUE_DURABILITY: ${SEGUE_DURABILITY:-sync}
    SEGUE_BIND: 0.0.0.0:7946
    SEGUE_OPS: 0.0.0.0:7951
    SEGUE_GATEWAY: 0.0.0.0:8080
    SEGUE_GATEWAY_TOKEN_FILE: /run/segue/gateway-token
    SEGUE_ADMIN: 0.0.0.0:7950
    SEGUE_ADMIN_TOKEN_FILE: /run/segue/admin-token
    SEGUE_COOKIE_FILE: /run/segue/cookie
    SEGUE_DATA_DIR: /data/node
    SEGUE_JOIN: segue:7946
    SEGUE_LOG_FORMAT: json
  volumes:
    - ${SEGUE_SECRETS:-./dist/secrets}:/run/segue:ro
    - /data
    - /tmp # holds the lock through which a restarted node confirms its predecessor's death
  networks:
    default:
      aliases: [segue] # the address of all nodes
  stop_grace_period: 6m # exceeds the drain timeout of 5 min
  restart: on-failure
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

services:
  release-1.0.0:
    <<: *node
    image: segue-donation:1.0.0
    build: {context: ., args: {RELEASE: 1.0.0}}
    environment:
      <<: *settings
      SEGUE_EXPECT: 3
    ports:
      - "${SEGUE_PUBLISH:-127.0.0.1}:8081-8083:8080"
      - "${SEGUE_PUBLISH:-127.0.0.1}:8181-8183:7952"
      - "${SEGUE_PUBLISH:-127.0.0.1}:7981-7983:7950"

  release-1.0.1:
    <<: *node
    image: segue-donation:1.0.1
    build: {context: ., args: {RELEASE: 1.0.1}}
    profiles: [next]
    environment:
      <<: *settings
      SEGUE_AUTO_ROLLOUT: ${SEGUE_AUTO_ROLLOUT:-true}
      SEGUE_CONFIG_REVISION: "${SEGUE_CONFIG_REVISION:-}"
      SEGUE_ROLLOUT_GATES: ${SEGUE_ROLLOUT_GATES:-answers,errors,latency}
      SEGUE_ROLLOUT_RESOURCES: ${SEGUE_ROLLOUT_RESOURCES:-true}
    ports:
      - "${SEGUE_PUBLISH:-127.0.0.1}:8091-8093:8080"
      - "${SEGUE_PUBLISH:-127.0.0.1}:8191-8193:7952"
      - "${SEGUE_PUBLISH:-127.0.0.1}:7991-7993:7950"
