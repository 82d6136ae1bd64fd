# The log files of tasks on a node: the times of their lines, searching them, and keeping them after their allocation.
steppe_room(agent/logs ROOMS agent/fetch/cache agent/schema init/base init/sys/kernel SYSTEM re2 TEST_ROOMS drivers/executor)
steppe_fuzz(fuzz_logs SOURCES logs_fuzz.cc ROOMS agent/logs)
