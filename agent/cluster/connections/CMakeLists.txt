# Connections between agents: who is at the other end, what that one may call, and which of them are held.
steppe_room(agent/cluster/connections ROOMS init/base init/io init/sys/kernel agent/schema agent/tls agent/rpc agent/endpoint agent/cluster/discover agent/cluster/discover/cloud agent/lib/pace agent/lib/resolver agent/fetch SYSTEM crypto TEST_ROOMS tests/sim)
