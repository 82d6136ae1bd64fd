# The commands image, rollout and netboot.
steppe_room(agent/cli/rollout
  ROOMS agent/cli/core agent/schema init/base init/hcl init/io init/sys/kernel)
