# The jobs, grants and Compose projects of a cluster's folder.
steppe_room(agent/cli/declared_jobs
  ROOMS agent/http/command_link
        agent/cli/compose agent/cli/content agent/cli/core agent/cli/declared_base agent/cli/declared_blocks
        agent/cli/declared_kinds agent/cli/ingress agent/cli/job agent/compose agent/compose/changes agent/ingress
        agent/jobspec agent/lib/content_names agent/model agent/model/advice agent/model/floating agent/model/groups
        agent/model/settings agent/schema drivers/api init/base init/hcl init/json)
steppe_fuzz(fuzz_submitted_inputs SOURCES submitted_inputs_fuzz.cc ROOMS agent/cli/declared_jobs)
