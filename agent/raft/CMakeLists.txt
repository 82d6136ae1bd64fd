# Consensus. engine/ is built with agent/cluster/engines.
steppe_room(agent/raft HOT ROOMS init/base init/io init/sys/bulk agent/lib/pace SYSTEM steppe::engines TEST_ROOMS tests/sim)
