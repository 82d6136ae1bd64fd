# Certificates that a cluster issues to its agents: the authority's rules, and an agent's side of joining and renewing.
steppe_room(agent/cluster/enrollment
  ROOMS agent/lib/cipher agent/cluster/connections agent/endpoint agent/http agent/schema agent/tls init/base init/io init/machine
        agent/cluster/discover init/sys/device init/sys/kernel
  SYSTEM crypto)
steppe_fuzz(fuzz_enrollment SOURCES enrollment_fuzz.cc ROOMS agent/cluster/enrollment init/machine)
