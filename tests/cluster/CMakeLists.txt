# Whole clusters on simulated disks and a simulated network.
steppe_room(tests/cluster
  ROOMS agent/main/whole_server agent/model/settings agent/fetch agent/fleets agent/model/updates agent/server/fleets
        agent/services/catalog agent/client/containers agent/client/services agent/services/proxy init/sys/kernel
        init/base init/io agent/schema agent/model agent/state agent/scheduler agent/raft agent/endpoint agent/tls
        agent/cluster/connections agent/acl agent/server agent/server/access agent/server/core agent/server/keyring
        agent/server/membership agent/os/profiles agent/os/rollout agent/client agent/client/link agent/telemetry drivers/api tests/sim
        agent/cluster/enrollment agent/server/enrollment agent/client/standby agent/client/volumes agent/monitoring/conditions agent/volumes
        agent/volumes/restic agent/volumes/sets agent/client/backups agent/model/groups init/upgrade
  TEST_ROOMS agent/server/migrations agent/state/settings)

# Functions of the product in place of which planted bugs may be linked (*mutants.cc), or which a simulated machine lacks
# (whole_client.cc, sim_restic.cc).
foreach(symbol
    _ZN6steppe2io12kind_of_pathERKNSt7__cxx1112basic_stringIcSt11char_traitsIcESaIcEEE
    _ZN6steppe6restic6run_onB5cxx11ERNS_2io4LoopERNS_3RngESt8functionIFNS1_4TaskINS_6ResultINS_6schema17BackupObjectReplyEEEEENS9_19BackupObjectRequestENS1_8DeadlineEEENS0_3RunESE_
    _ZN6steppe6kernel11mount_tmpfsERKNS0_7BeneathESt17basic_string_viewIcSt11char_traitsIcEENS_5BytesEj
    _ZN6steppe2io20make_posix_processesERNS0_4LoopE
    _ZN6steppe9scheduler13evaluate_planERKNS_5state8SnapshotERKNS_6schema4PlanE
    _ZN6steppe5model10allocs_fitERKNS_6schema4NodeESt4spanIKPKNS1_10AllocationELm18446744073709551615EEm
    _ZN6steppe5state5Store5applyEmjSt4spanIKSt4byteLm18446744073709551615EE
    _ZN6steppe5model18check_modify_indexESt8optionalImEm
    _ZN6steppe6client16take_update_lockERKNS_6kernel7BeneathE
    _ZN6steppe6client16may_stay_on_diskERKNS0_15ArtifactFetcher7RequestE
    _ZNK6steppe6fleets5Fleet10is_held_upEm
    _ZN6steppe6fleets11judge_fleetERKNS_5state8SnapshotERKNS0_5FleetERKNS0_12SurroundingsE)
  target_link_options(tests_cluster INTERFACE -Wl,--wrap=${symbol})
endforeach()

# tests/sim/run starts it.
steppe_program(steppe-sim SOURCES seeds_main.cc ROOMS tests/cluster)
