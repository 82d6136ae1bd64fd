# Wires the folders below it into a node: registration, heartbeats, the watch on its allocations, garbage collection.
steppe_room(agent/client
  ROOMS agent/client/ingress agent/client/floating agent/model/updates agent/model/disks
        agent/client/updates agent/fetch/cache
        agent/client/fingerprint agent/client/groups
        agent/client/disk_transfer agent/client/hardware agent/client/homes
        agent/client/alloc_hooks agent/client/containers agent/client/hooks agent/client/services agent/client/task_hooks
        agent/client/alloc agent/client/context agent/client/link agent/client/store agent/endpoint agent/fetch
        agent/client/devices agent/client/task agent/model agent/schema drivers/api init/base init/hcl init/io init/sys/kernel
        agent/client/docker_socket
  SYSTEM crypto
  TEST_ROOMS agent/client/api)

# The client's child processes alone, for tests; the agent runs the same by its own name.
steppe_program(steppe-client-child SOURCES client_child_main.cc ROOMS agent/client)
if(TARGET agent_client_test)
  add_dependencies(agent_client_test steppe-client-child)
endif()
