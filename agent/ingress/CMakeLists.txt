# The ingress's job, and the table of routes that it is given.
steppe_room(agent/ingress ROOMS init/sys/kernel agent/ingress/tags agent/model/groups agent/model/ports agent/model/settings agent/schema init/base init/json init/upgrade TEST_ROOMS agent/jobspec init/io)
