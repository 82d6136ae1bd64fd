# The servers' part of `cluster plan` and `cluster apply`: the folders' records, and the judgement of their jobs.
steppe_room(agent/folders
  ROOMS agent/acl/reads agent/compose/changes agent/endpoint agent/lib/content_names agent/lib/url agent/model
        agent/model/advice agent/model/groups agent/model/settings agent/monitoring/conditions
        agent/monitoring/overview agent/scheduler agent/schema agent/server/access agent/server/content
        agent/server/core agent/server/fleets agent/server/jobs agent/server/keyring agent/server/tenancy agent/state
        init/base init/io init/upgrade
  TEST_ROOMS agent/server agent/server/test_cluster)
