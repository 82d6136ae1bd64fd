# Backups with restic: the leader schedules them, holds the target's key, prunes and restores (decision 0331).
steppe_room(agent/server/backups
  ROOMS agent/services/providers agent/state/edge agent/scheduler agent/state/floor agent/model/advice agent/volumes/moment agent/model/settings
        agent/endpoint agent/lib/cipher agent/lib/content_names agent/model agent/model/backup agent/schema agent/server/snapshots agent/server/core agent/server/homes
        agent/server/keyring agent/server/nodes agent/server/standby agent/server/volumes agent/state agent/volumes
        agent/volumes/restic agent/volumes/sets init/base init/io init/sys/bulk init/sys/kernel
  TEST_ROOMS tests/sim)
