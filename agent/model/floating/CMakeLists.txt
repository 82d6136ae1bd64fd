# Which addresses may float, and which one a group asks for.
steppe_room(agent/model/floating ROOMS agent/model/settings agent/schema init/base init/sys/kernel)
