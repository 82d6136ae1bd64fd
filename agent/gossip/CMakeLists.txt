# Who is there, by SWIM over sealed datagrams. Bytes only.
steppe_room(agent/gossip ROOMS init/base init/io agent/cipher SYSTEM steppe::engines TEST_ROOMS tests/sim)
