# A volume's files as a tar archive that can be read at any offset, and replacing them with an archive's.
# The mirror makes one directory equal to another by sending the blocks that differ.
steppe_room(agent/volumes/archive ROOMS agent/fetch/copy agent/fetch agent/schema init/archive init/base init/sys/bulk init/sys/kernel init/sys/tree init/upgrade)
