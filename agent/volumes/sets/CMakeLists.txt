# Data that belongs together: its one record, its state table, and what would be lost of it now (decision 0450).
steppe_room(agent/volumes/sets
  ROOMS agent/state/edge agent/state/floor agent/model agent/model/backup agent/model/disks agent/model/groups agent/model/standby agent/schema agent/state agent/volumes
        agent/volumes/restic init/base)
