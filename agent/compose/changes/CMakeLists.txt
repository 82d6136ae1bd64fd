# Compares and combines the jobs of a Compose project.
steppe_room(agent/compose/changes
  ROOMS agent/model/advice agent/ingress/tags agent/model agent/model/floating agent/model/groups agent/model/settings
        agent/schema init/base
  TEST_ROOMS agent/compose agent/jobspec)
