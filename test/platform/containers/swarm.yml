# Shortens the rollout of deploy/swarm/stack.yml, and adds a gate that the test controls.
version: "3.8"

services:
  node:
    environment:
      SEGUE_ROLLOUT_STAGE_TIME: 3s
      SEGUE_ROLLOUT_BAKE: 3s
      SEGUE_ROLLOUT_GATES: answers,errors,${GATE}
      SEGUE_ROLLOUT_RESOURCES: "false"
