# Which node a name or an id means.
steppe_room(agent/model/node_names ROOMS agent/schema init/base)
