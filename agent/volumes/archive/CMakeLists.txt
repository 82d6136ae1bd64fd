# A volume's files as a tar archive that can be read at any offset, and replacing them with an archive's.
steppe_room(agent/volumes/archive ROOMS agent/lib/copy agent/fetch init/base init/sys/kernel init/upgrade)
