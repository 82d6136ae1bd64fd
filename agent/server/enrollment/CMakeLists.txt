# The servers' side of issued certificates: the stored authority, join tokens, and what each member is granted.
steppe_room(agent/server/enrollment
  ROOMS agent/state/edge
        agent/lib/cipher agent/endpoint agent/cluster/connections agent/cluster/enrollment agent/schema agent/server/content agent/server/core
        agent/server/keyring agent/server/membership agent/server/nodes agent/state init/base init/io init/machine
  TEST_ROOMS agent/server agent/server/test_cluster agent/tls)
