# Consensus. engine/ is built with agent/cluster/engines.
steppe_room(agent/raft HOT ROOMS init/base init/io SYSTEM steppe::engines TEST_ROOMS tests/sim)
