# Namespaces, quotas and variables.
steppe_room(agent/server/tenancy
  ROOMS agent/acl agent/model/advice agent/model/compose_secrets agent/model/settings agent/server/content agent/volumes agent/endpoint agent/model agent/scheduler agent/schema agent/server/core agent/server/keyring agent/server/sweeper agent/state
        init/base init/upgrade
  TEST_ROOMS agent/server agent/server/test_cluster)
