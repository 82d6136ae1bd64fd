steppe_room(drivers/api ROOMS init/base init/frame init/io init/sys/kernel TEST_ROOMS drivers/exec drivers/raw_exec drivers/mock)
