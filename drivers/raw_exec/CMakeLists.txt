steppe_room(drivers/raw_exec ROOMS init/sys/access
        init/base init/sys/kernel drivers/api drivers/isolate drivers/executor
  TEST_ROOMS init/io)
if(TARGET drivers_raw_exec_test)
  add_dependencies(drivers_raw_exec_test steppe-executor)
endif()
