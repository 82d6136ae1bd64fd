# The commands backup *.
steppe_room(agent/cli/backup
  ROOMS agent/model/advice agent/cli/core agent/cli/secure agent/http agent/schema agent/volumes/restic init/base init/io)
