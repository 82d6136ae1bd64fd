steppe_room(agent/model ROOMS agent/model/settings init/hcl agent/model/groups agent/model/hub
        agent/schema drivers/api init/json init/base init/sys/kernel init/time_zone SYSTEM re2)

steppe_fuzz(fuzz_job_json SOURCES job_json_fuzz.cc ROOMS agent/model)
