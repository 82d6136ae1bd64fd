# The servers' side of issued certificates: the stored authority, join tokens, and who gets a certificate.
steppe_room(agent/server/enrollment
  ROOMS agent/lib/cipher agent/endpoint agent/cluster/enrollment agent/schema agent/server/core agent/server/keyring agent/state
        init/base init/io init/machine)
