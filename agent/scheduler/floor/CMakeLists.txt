# What the scheduler gives a node whose agent is too old for new work. Its tests are those of agent/scheduler.
steppe_room(agent/scheduler/floor ROOMS agent/model agent/model/groups agent/schema agent/state agent/volumes)
