# Root keys, and the tokens that they sign: workload identities and node introductions.
steppe_room(agent/server/keyring
  ROOMS agent/acl agent/lib/cipher agent/cluster/connections agent/endpoint agent/model agent/schema agent/server/core agent/state
        init/base init/frame init/io
  SYSTEM crypto
  TEST_ROOMS agent/server agent/server/test_cluster)
