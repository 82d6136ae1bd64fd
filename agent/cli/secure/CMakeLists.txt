# The commands cluster and context.
steppe_room(agent/cli/secure
  ROOMS agent/cli/core agent/config agent/cluster/enrollment agent/http agent/schema agent/tls init/base init/io init/machine
        init/sys/device init/sys/kernel)
