# The rows of content, and the rules over them: what jobs need, what counts toward a quota, and what is collected.
steppe_room(agent/server/content
  ROOMS agent/model/groups agent/model/advice agent/state/settings agent/fleets
        agent/endpoint agent/fetch agent/fetch/registry agent/lib/content_names agent/model agent/schema agent/state
        agent/volumes init/base
  TEST_ROOMS agent/server agent/server/core agent/server/test_cluster)
steppe_fuzz(fuzz_content SOURCES content_fuzz.cc ROOMS agent/server/content)
