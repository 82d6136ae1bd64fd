# The labels by which a job's tasks refer to its ports.
steppe_room(agent/model/ports ROOMS agent/model agent/schema drivers/api init/base init/hcl)
