# A server as a member of its cluster: founding, joining, autopilot, regions, snapshots, recovery. It drives a Server.
steppe_room(agent/server/membership
  ROOMS agent/server/migrations agent/server/services agent/lib/pace
        agent/lib/cipher agent/cluster/connections agent/endpoint agent/cluster/gossip agent/raft agent/schema agent/server
        agent/server/access agent/server/core agent/server/keyring agent/server/nodes agent/state agent/telemetry
        init/base init/frame init/io init/upgrade
  TEST_ROOMS agent/server/test_cluster)
