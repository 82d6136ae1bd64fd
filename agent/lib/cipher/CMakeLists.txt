# Authenticated encryption of small texts: secrets in the state, gossip's packets.
steppe_room(agent/lib/cipher ROOMS init/base SYSTEM crypto)
