# The servers' part in logs: searches across nodes, and the last lines of failed tasks.
steppe_room(agent/server/logs
  ROOMS agent/endpoint agent/logs agent/schema agent/server/core agent/server/keyring agent/server/nodes agent/state
        init/base init/io
  TEST_ROOMS agent/server agent/server/test_cluster)
