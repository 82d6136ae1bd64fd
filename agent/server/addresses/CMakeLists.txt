# The methods that declare and list floating addresses, and that take the nodes' reports of them.
steppe_room(agent/server/addresses
  ROOMS agent/endpoint agent/model agent/model/floating agent/schema agent/server/core agent/server/nodes agent/state
        agent/state/addresses init/base init/io
  TEST_ROOMS agent/scheduler agent/server/homes agent/volumes)
