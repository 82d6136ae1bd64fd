# Walks a tree of files and reads and writes their content, for everything that sends files to another place.
steppe_room(init/sys/tree ROOMS init/base init/sys/bulk init/sys/kernel)
