steppe_room(agent/main
  ROOMS agent/client/floating agent/monitoring/conditions agent/main/whole_server agent/compose agent/compose/changes agent/ingress
        drivers/isolate init/sys/access
        agent/client/hardware agent/client/lifecycle agent/machine/rescue
        agent/server/joining agent/telemetry/logging agent/routes agent/server/files agent/services/proxy agent/services/proxy/launch drivers/sidecar
        agent/cluster/enrollment agent/server/enrollment agent/client/network init/machine init/machine/network
        agent/client/dns agent/client/services agent/services/providers agent/lib/resolver
        init/base init/io init/json init/sys/bulk init/sys/kernel init/sys/device agent/schema agent/model agent/endpoint agent/tls
        agent/rpc agent/cluster/discover agent/cluster/connections agent/http agent/machine agent/raft agent/acl agent/cluster/gossip
        agent/lib/filter agent/state agent/server agent/server/access agent/server/core agent/server/keyring
        agent/server/membership agent/server/nodes agent/os/netboot agent/client agent/client/alloc
        agent/client/api agent/client/context agent/client/fingerprint agent/client/link agent/client/store agent/fetch agent/maintenance
        agent/cli agent/cli/core agent/config agent/jobspec agent/telemetry drivers/api drivers/executor
        agent/ui agent/monitoring/metrics agent/client/containers agent/fetch/registry drivers/oci
        agent/client/devices drivers/devices drivers/raw_exec drivers/exec drivers/mock
        drivers/java drivers/launcher drivers/qemu agent/client/standby agent/client/volumes
        agent/client/container_tools agent/client/docker_socket agent/fetch/copy agent/fetch/hub
        agent/client/node_logs agent/logs/forward agent/logs/settings
        agent/client/backups agent/client/migrations agent/changes agent/monitoring/changes
        agent/content/node agent/content/registry agent/content/sharing agent/os/images agent/lib/content_names
  SYSTEM systemd crypto
  TEST_ROOMS tests/sim)

# The commit is looked up at every build.
set(stamp ${CMAKE_CURRENT_BINARY_DIR}/stamp.cc)
add_custom_target(stamp BYPRODUCTS ${stamp} COMMENT "Looking up the commit"
  COMMAND ${CMAKE_COMMAND} -DSOURCES=${CMAKE_SOURCE_DIR} -DRELEASE=${PROJECT_VERSION} -DOUTPUT=${stamp}
          -P ${CMAKE_SOURCE_DIR}/tools/stamp.cmake)

add_library(steppe_main OBJECT steppe_main.cc)
target_compile_options(steppe_main PRIVATE ${STEPPE_COLD_OPTIONS})
target_link_libraries(steppe_main PUBLIC agent_main)
set_property(GLOBAL APPEND PROPERTY STEPPE_PRECOMPILED steppe_main)
steppe_program(steppe SOURCES variant_main.cc ${stamp} ROOMS agent/main SYSTEM steppe_main)

# The same for any Linux (decision 0029): nothing is loaded beside it. build/release/portable is the archive's bin.
if(STEPPE_TREE STREQUAL "release")
  steppe_program(steppe-portable SOURCES variant_main.cc ${stamp} ROOMS agent/main SYSTEM steppe_main)
  target_compile_definitions(steppe-portable PRIVATE STEPPE_PORTABLE)
  set_target_properties(steppe-portable PROPERTIES STEPPE_PORTABLE ON OUTPUT_NAME steppe RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/portable)
  # -nostdlib++ and the library by name, since -static-libstdc++ (of the other programs) asks for shared libraries after it.
  target_link_options(steppe-portable PRIVATE -static-pie -nostdlib++ -Wno-unused-command-line-argument)
  target_link_libraries(steppe-portable PRIVATE stdc++ m)
  # The program above each task goes in as it is; by this relative name, of which the linker makes the symbols'.
  target_link_options(steppe-portable PRIVATE -Wl,--format=binary,bin/steppe-executor,--format=default)
  add_dependencies(steppe-portable steppe-executor)
  set_property(TARGET steppe-portable PROPERTY LINK_DEPENDS $<TARGET_FILE:steppe-executor>)
endif()
