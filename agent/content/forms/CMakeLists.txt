# The compressed and decompressed forms in which content travels between a server and an edge node.
steppe_room(agent/content/forms ROOMS agent/fetch agent/fetch/registry init/base init/sys/bulk init/sys/kernel init/upgrade SYSTEM zstd)
