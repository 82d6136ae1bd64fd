# `machine install -join` and `-create`: installs a rented server from its provider's rescue system.
steppe_room(agent/cli/rented
  ROOMS agent/cli/core agent/cluster/enrollment agent/config agent/config/setup agent/schema init/archive init/base init/boot init/io
        init/machine init/machine/install init/machine/storage init/sys/device init/sys/fat init/sys/health init/sys/kernel
        init/upgrade init/upgrade/extension init/upgrade/verify)
