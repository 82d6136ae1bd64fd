# What several hooks of one task share: its identities, its Vault token, and what it reads with them.
steppe_room(agent/client/task_sources
  ROOMS agent/model/settings agent/model/groups agent/model
        agent/client/hooks agent/client/lifecycle agent/client/link agent/client/templates agent/services/providers agent/schema
        init/base init/frame init/io)
steppe_fuzz(fuzz_kept_values SOURCES kept_values_fuzz.cc ROOMS agent/client/task_sources)
