# Carries an ephemeral disk from the node of an allocation to that of its successor.
steppe_room(agent/client/disk_transfer
  ROOMS agent/client/context agent/client/link agent/schema agent/volumes/archive init/base init/io init/sys/bulk init/sys/kernel)
