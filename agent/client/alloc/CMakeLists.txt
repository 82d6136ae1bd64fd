# Runs one allocation: its directory, its tasks in order, its health, and a list of hooks. It knows no feature (tools/tidy
# checks that).
steppe_room(agent/client/alloc
  ROOMS init/sys/access
        agent/model
        agent/client/context agent/client/hooks agent/client/lifecycle agent/client/link agent/client/store
        agent/client/task agent/schema drivers/api init/base init/io init/sys/kernel
  TEST_ROOMS agent/client agent/model/schedule)
if(TARGET agent_client_alloc_test)
  add_dependencies(agent_client_alloc_test steppe-client-child)
endif()
