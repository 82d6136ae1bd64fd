# Runs one allocation: its tasks in order, its health, its disk.
steppe_room(agent/client/alloc
  ROOMS agent/client/services drivers/api
        agent/client/containers
        agent/client/context agent/client/lifecycle agent/client/link agent/client/task agent/fetch agent/schema
        init/base init/io init/sys/kernel
  TEST_ROOMS agent/client)
if(TARGET agent_client_alloc_test)
  add_dependencies(agent_client_alloc_test steppe-client-child)
endif()
