# Runs one task: its state machine, its driver and a list of hooks. It knows no feature (tools/tidy checks that).
steppe_room(agent/client/task
  ROOMS agent/client/context agent/client/hooks agent/client/lifecycle agent/schema drivers/api init/base init/io
        init/sys/kernel
  TEST_ROOMS tests/sim)
