# Workers and the plan applier; reads of evaluations and allocations.
steppe_room(agent/server/scheduling
  ROOMS agent/endpoint agent/scheduler agent/schema agent/server/core agent/server/tenancy agent/state init/base init/io
  TEST_ROOMS agent/model agent/server agent/server/test_cluster)
