# Connections between agents: who is at the other end, what that one may call, and which of them are held.
steppe_room(agent/connections ROOMS init/base init/io agent/schema agent/tls agent/rpc agent/endpoint agent/discover agent/discover/cloud agent/resolver SYSTEM crypto TEST_ROOMS tests/sim)
