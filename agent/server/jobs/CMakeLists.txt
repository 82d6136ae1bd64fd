# Job writes and reads, periodic and dispatched jobs, deployments, garbage collection.
steppe_room(agent/server/jobs
  ROOMS agent/model/schedule agent/state/addresses agent/ingress agent/compose/changes
        agent/model/advice agent/state/settings agent/model/settings agent/model/ports agent/fleets agent/model/updates
        agent/model/backup agent/model/standby agent/state/edge
        agent/model/groups agent/model/group_checks agent/server/names
        agent/server/content agent/server/rights
        agent/model/devices agent/model/hub agent/volumes
        agent/fetch/registry agent/lib/content_names agent/server/content
        agent/endpoint agent/jobspec agent/model agent/scheduler agent/schema agent/server/access agent/server/core
        agent/server/nodes agent/server/tenancy agent/state init/base init/io
  TEST_ROOMS agent/server agent/server/test_cluster)
