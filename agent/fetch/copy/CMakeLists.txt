# The tar writer.
# Both ends of `alloc cp`: a file or directory as a tar stream, and the process that reads or writes it in a task.
steppe_room(agent/fetch/copy ROOMS agent/fetch drivers/api init/archive init/base init/sys/kernel init/sys/tree)
