# The commands image, rollout, netboot and machine profile.
steppe_room(agent/cli/rollout
  ROOMS agent/cli/operator agent/lib/shell
        agent/cli/core agent/os/rollout_file agent/schema init/base init/hcl init/io init/machine init/sys/kernel)
