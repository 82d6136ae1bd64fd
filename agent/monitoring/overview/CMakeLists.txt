# A job at a glance, who has submitted its versions, and what the cluster still lacks to be safe.
steppe_room(agent/monitoring/overview
  ROOMS agent/endpoint agent/ingress agent/model agent/model/advice agent/model/floating agent/model/groups
        agent/model/schedule agent/monitoring/conditions agent/monitoring/notifications agent/schema agent/server/backups agent/server/core
        agent/server/ingress agent/server/membership agent/acl/reads agent/server/tenancy agent/state
        agent/monitoring/secrets agent/state/addresses agent/volumes agent/volumes/sets init/base
  TEST_ROOMS agent/server agent/server/keyring agent/server/test_cluster)
