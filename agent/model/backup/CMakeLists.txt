# What a job's meta keys ask of backups.
steppe_room(agent/model/backup ROOMS agent/model/settings agent/schema init/base)
