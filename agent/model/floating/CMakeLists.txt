# Which addresses may float, which one a group asks for, and which ports are that address's own.
steppe_room(agent/model/floating
  ROOMS agent/model/groups agent/model/ports agent/model/settings agent/schema init/base init/sys/kernel)
