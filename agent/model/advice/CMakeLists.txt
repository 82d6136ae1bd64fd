# The commands that conditions and errors advise.
steppe_room(agent/model/advice ROOMS agent/lib/shell agent/schema init/base)
