# The oldest release whose agents get work.
steppe_room(agent/model/floor ROOMS agent/model init/base)
