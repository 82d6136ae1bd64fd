# What a job's meta keys ask of standby copies and failovers.
steppe_room(agent/model/standby ROOMS agent/model/settings agent/schema init/base)
