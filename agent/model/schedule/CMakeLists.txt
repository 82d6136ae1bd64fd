# The hours of a task's `schedule` block, and what the servers see of a pause.
steppe_room(agent/model/schedule ROOMS agent/model agent/schema init/base)
