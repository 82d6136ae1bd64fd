# A cluster's folder, what describes one kind of declaration in it, and the requests that judge and record them.
steppe_room(agent/cli/declared_base
  ROOMS agent/cli/core agent/schema agent/lib/url init/base init/hcl init/io init/upgrade)
