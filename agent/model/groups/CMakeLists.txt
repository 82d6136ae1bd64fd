# What a job's meta keys say of groups that stay together, of their order, and of tasks' own health checks.
steppe_room(agent/model/groups ROOMS agent/model/hub agent/model/settings agent/schema drivers/api init/base init/sys/kernel)
