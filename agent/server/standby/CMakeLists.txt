# Refreshes the standby copies of homes, grants the leases of jobs that fail over by themselves, and fails over.
steppe_room(agent/server/standby
  ROOMS agent/state/edge agent/state/floor agent/volumes/sets agent/model/advice agent/state/settings agent/model/settings agent/scheduler/leaving
        agent/model/disks agent/model/standby agent/endpoint agent/model agent/schema agent/server/core agent/server/homes agent/server/nodes
        agent/server/volumes agent/state agent/volumes init/base init/io
  TEST_ROOMS agent/scheduler)
