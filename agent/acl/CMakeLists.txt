steppe_room(agent/acl ROOMS init/base init/io init/hcl agent/schema agent/model agent/endpoint agent/lib/filter SYSTEM crypto)

steppe_fuzz(fuzz_policy SOURCES policy_fuzz.cc ROOMS agent/acl)
