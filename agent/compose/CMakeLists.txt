# Reads a Compose project, and translates it into a job file.
steppe_room(agent/compose
  ROOMS agent/lib/content_names agent/model agent/schema
        agent/ingress/tags agent/model/compose_secrets agent/model/groups agent/model/settings init/base init/hcl agent/model/devices init/sys/kernel
  SYSTEM yaml
  TEST_ROOMS agent/jobspec agent/schema)
steppe_fuzz(fuzz_compose SOURCES compose_fuzz.cc ROOMS agent/compose init/hcl)
