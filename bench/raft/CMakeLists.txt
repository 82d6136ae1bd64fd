steppe_program(raft_bench SOURCES raft_bench.cc ROOMS bench/report agent/raft init/io init/base)
# Built when asked for: ninja raft-cluster && bin/raft-cluster
steppe_program(raft-cluster SOURCES cluster_main.cc floor.cc members.cc writer.cc ROOMS bench/report init/io init/base
               SYSTEM nghttp2)
set_target_properties(raft_bench raft-cluster PROPERTIES EXCLUDE_FROM_ALL TRUE)
set_target_properties(raft_bench PROPERTIES EXCLUDE_FROM_ALL TRUE)
steppe_program(raft_snapshot_bench SOURCES snapshot_bench.cc ROOMS bench/report agent/raft agent/state
        agent/state/memory init/io init/base)
set_target_properties(raft_snapshot_bench PROPERTIES EXCLUDE_FROM_ALL TRUE)
# The same for raft-fleet.
steppe_program(raft-fleet SOURCES fleet_main.cc instant_tasks.cc
        ROOMS agent/client agent/client/link agent/server
        agent/server/membership agent/cluster/connections agent/endpoint agent/schema agent/tls init/sys/kernel init/io
        init/base)
set_target_properties(raft-fleet PROPERTIES EXCLUDE_FROM_ALL TRUE)
