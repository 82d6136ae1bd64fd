# Who is there, by SWIM over sealed datagrams. Bytes only.
steppe_room(agent/cluster/gossip ROOMS init/base init/io agent/lib/cipher SYSTEM steppe::engines TEST_ROOMS tests/sim)
