# Node registration, heartbeats, failure detection, pools and drains.
steppe_room(agent/server/nodes
  ROOMS agent/model/floor agent/state/floor agent/model/schedule agent/model/advice agent/scheduler/leaving
        agent/fleets agent/model/updates
        agent/state/edge
        agent/model/groups
        agent/scheduler
        agent/volumes agent/cluster/connections agent/endpoint agent/model agent/schema agent/server/core agent/server/keyring agent/state
        init/base init/io
  TEST_ROOMS agent/client/link agent/server agent/server/test_cluster)
