# Restarts a job's allocations one after another.
steppe_room(agent/server/restarts
  ROOMS agent/endpoint agent/schema agent/server/core agent/server/services agent/state init/base init/io
  TEST_ROOMS agent/server agent/monitoring/conditions agent/server/test_cluster)
