# What the death of a node would cost now: `health -without`.
steppe_room(agent/monitoring/node_loss
  ROOMS agent/model/floating agent/ingress agent/model agent/model/groups agent/monitoring/conditions agent/os/rollout agent/scheduler
        agent/schema agent/server/snapshots agent/server/core agent/server/keyring agent/server/membership
        agent/server/backups agent/state agent/volumes agent/volumes/restic agent/volumes/sets init/base init/io
  TEST_ROOMS agent/state/settings tests/sim)
