# Tells outside services when a condition begins or ends.
steppe_room(agent/monitoring/notifications
  ROOMS agent/lib/resolver agent/endpoint agent/fetch agent/lib/gotemplate agent/jobspec/template_library agent/http agent/services/providers agent/schema
        agent/monitoring/conditions agent/server/core agent/server/keyring agent/state agent/lib/http_message init/base init/io init/json
  TEST_ROOMS agent/server agent/server/test_cluster)
