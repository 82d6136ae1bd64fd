# Carries out a rebalance under each job's `migrate` limits.
steppe_room(agent/server/rebalance
  ROOMS agent/endpoint agent/model agent/scheduler/rebalance agent/schema agent/server/core agent/server/restarts
        agent/model/schedule agent/server/services agent/state agent/state/edge agent/volumes init/base init/io
  TEST_ROOMS agent/scheduler)
