steppe_room(agent/jobspec ROOMS agent/lib/gotemplate agent/lib/url init/base init/json init/hcl agent/schema SYSTEM re2 crypto crypt yaml
            TEST_ROOMS agent/schema init/json)
