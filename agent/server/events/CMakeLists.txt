# The event stream and search.
steppe_room(agent/server/events
  ROOMS agent/services/catalog agent/server/services agent/volumes
        agent/endpoint agent/schema agent/server/access agent/server/core agent/server/tenancy agent/state init/base
        init/io init/json
  TEST_ROOMS agent/server agent/server/test_cluster)
