# The base of the drivers that run one program of the host in isolation.
steppe_room(drivers/launcher ROOMS init/base init/sys/kernel drivers/api drivers/executor drivers/isolate)
