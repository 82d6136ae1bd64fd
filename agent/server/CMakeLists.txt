steppe_room(agent/server
  ROOMS init/base init/io init/json agent/schema agent/model agent/state agent/scheduler agent/endpoint agent/filter agent/jobspec agent/telemetry
        agent/raft agent/rpc agent/mesh agent/gossip agent/cipher agent/acl init/frame init/upgrade
  SYSTEM crypto
  TEST_ROOMS tests/sim)
