# Images in the cluster, and their way over its machines (docs/rollouts.md).
steppe_room(agent/os/rollout
  ROOMS agent/state/floor agent/model/groups agent/volumes/sets agent/ingress agent/scheduler/leaving
        agent/fleets
        agent/state/edge agent/state/settings agent/server/rebalance
        agent/server/keyring agent/server/services agent/volumes
        init/base init/io init/upgrade init/upgrade/verify agent/schema agent/model agent/state agent/scheduler
        agent/endpoint agent/raft agent/os/images agent/server agent/server/core agent/server/membership agent/server/nodes
        agent/server/scheduling agent/fetch agent/tls init/machine init/sys/bulk init/sys/kernel
  SYSTEM crypto
  TEST_ROOMS agent/server/test_cluster)
steppe_fuzz(fuzz_channel SOURCES channel_fuzz.cc ROOMS agent/os/rollout)
