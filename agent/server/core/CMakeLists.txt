# What all subjects share: commit, queries, lists and paging, the evaluation broker.
steppe_room(agent/server/core
  ROOMS agent/acl agent/endpoint agent/lib/filter agent/cluster/gossip agent/model agent/raft agent/schema agent/state
        agent/state/edge agent/state/encoding agent/telemetry init/base init/frame init/io
  TEST_ROOMS agent/server agent/server/test_cluster)
