# The keys and variables that a job's text reads.
steppe_room(agent/acl/reads
  ROOMS agent/endpoint agent/lib/gotemplate agent/schema init/base)
