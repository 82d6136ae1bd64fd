# A node's part in backups: it runs restic on the leader's orders, with the repository behind the leader.
steppe_room(agent/client/backups
  ROOMS agent/client/alloc agent/client/standby agent/client/task agent/client/volumes agent/endpoint agent/schema agent/volumes
        agent/volumes/moment agent/volumes/restic drivers/api init/base init/io init/sys/bulk init/sys/kernel)
