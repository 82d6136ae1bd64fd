# Refuses a job whose meta keys of agent/model/groups cannot be carried out.
steppe_room(agent/model/group_checks ROOMS agent/model/settings
        agent/model agent/model/groups agent/schema drivers/api init/base)

steppe_fuzz(fuzz_group_meta SOURCES group_meta_fuzz.cc ROOMS agent/model/group_checks)
