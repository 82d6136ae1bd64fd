# The command line's way to snapshots and to the data of a stopped server.
steppe_room(agent/server/files
  ROOMS agent/cluster/server_files agent/lib/filter agent/schema agent/server/keyring agent/server/membership agent/state init/base
        agent/server/content agent/server/hosts init/io init/json init/sys/kernel)
