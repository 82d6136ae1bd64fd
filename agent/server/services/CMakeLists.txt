# The service catalogue and its key-value store.
steppe_room(agent/server/services
  ROOMS agent/model/schedule agent/services/catalog/dns agent/model agent/server/names agent/tls
        agent/services/catalog agent/endpoint agent/schema agent/server/core agent/server/keyring agent/state init/base init/io
  TEST_ROOMS agent/monitoring/conditions agent/server agent/server/test_cluster)
