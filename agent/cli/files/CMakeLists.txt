# The commands fmt, config and tls.
steppe_room(agent/cli/files
  ROOMS agent/cli/core agent/config agent/tls init/base init/hcl init/io)
