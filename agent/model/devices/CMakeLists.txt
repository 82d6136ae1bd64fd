# What a task's `device` blocks and meta ask of a node's devices.
steppe_room(agent/model/devices ROOMS agent/model/settings agent/schema init/base)
