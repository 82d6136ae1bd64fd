# The agent's side of a machine's console and of a restore from its set-up page.
steppe_room(agent/machine/rescue
  ROOMS agent/cluster/server_files agent/cluster/enrollment agent/endpoint agent/schema agent/server/access
        agent/monitoring/conditions agent/server/core agent/server/membership init/base init/io init/machine
        init/machine/console init/sys/kernel agent/state
  TEST_ROOMS agent/server/files)
