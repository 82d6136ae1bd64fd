steppe_room(drivers/qemu ROOMS init/base init/sys/kernel drivers/api drivers/launcher)
