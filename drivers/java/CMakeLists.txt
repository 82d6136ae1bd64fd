steppe_room(drivers/java ROOMS init/base drivers/api drivers/launcher)
