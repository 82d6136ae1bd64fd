# Access control lists of directories.
steppe_room(init/sys/access ROOMS init/base)
