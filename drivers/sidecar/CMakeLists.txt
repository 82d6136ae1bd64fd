# The driver of Connect's sidecar tasks.
steppe_room(drivers/sidecar ROOMS init/base drivers/api)
