# Pure state machines of tasks, allocations and their health.
steppe_room(agent/client/lifecycle
  ROOMS agent/model agent/model/schedule agent/schema init/base)
