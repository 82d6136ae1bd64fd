# The interface to snapshots and to the data of a stopped server. agent/server/files implements it.
steppe_room(agent/cluster/server_files ROOMS agent/http agent/schema init/base init/io)
