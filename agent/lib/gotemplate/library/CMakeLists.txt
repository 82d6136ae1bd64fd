# The functions of consul-template that need no server, no file and no process.
steppe_room(agent/lib/gotemplate/library
  ROOMS agent/lib/gotemplate agent/jobspec init/hcl init/json init/base
  SYSTEM re2 crypto z)
