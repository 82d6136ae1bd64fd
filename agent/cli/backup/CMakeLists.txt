# The commands backup *.
steppe_room(agent/cli/backup
  ROOMS agent/cli/core agent/cli/secure agent/http agent/schema agent/volumes/restic init/base init/io)
