# The protocol by which servers and nodes update an allocation, and what a job asks of its devices' verdicts.
steppe_room(agent/model/updates ROOMS agent/model/groups agent/model/settings agent/model agent/schema init/base)
