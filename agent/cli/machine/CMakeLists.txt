# The commands machine.
steppe_room(agent/cli/machine
  ROOMS agent/cli/alloc agent/cli/core agent/cli/rented agent/config agent/schema agent/tls init/base init/io init/json init/machine init/sys/kernel init/upgrade
        init/upgrade/extension init/upgrade/verify)
