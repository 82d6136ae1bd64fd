# What scheduler, servers and nodes share about volumes: the rows, who may use one beside whom, and CSI's words.
steppe_room(agent/volumes ROOMS agent/model/groups agent/model/standby agent/model agent/schema agent/state init/base init/io agent/model/settings init/sys/kernel)
