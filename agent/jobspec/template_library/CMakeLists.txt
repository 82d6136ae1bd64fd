# The functions of consul-template that need no server, no file and no process.
steppe_room(agent/jobspec/template_library
  ROOMS agent/lib/gotemplate agent/jobspec init/hcl init/json init/base
  SYSTEM re2 crypto z)
