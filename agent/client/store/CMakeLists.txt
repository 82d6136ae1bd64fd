# The node's own records on disk.
steppe_room(agent/client/store
  ROOMS agent/client/lifecycle agent/schema drivers/api init/base init/frame init/io init/sys/kernel
  SYSTEM lmdb
  TEST_ROOMS agent/client)
if(TARGET agent_client_store_test)
  add_dependencies(agent_client_store_test steppe-client-child)
endif()
