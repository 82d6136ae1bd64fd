# What a job's meta keys ask of backups.
steppe_room(agent/model/backup ROOMS agent/schema init/base)
