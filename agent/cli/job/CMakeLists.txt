# The commands job, deployment and scaling.
steppe_room(agent/cli/job
  ROOMS agent/model/schedule
        agent/model/advice agent/model/settings agent/model/ports agent/lib/shell agent/cli/ingress agent/ingress
        agent/cli/alloc agent/cli/content agent/cli/core agent/jobspec agent/model agent/model/groups agent/schema drivers/api init/base init/hcl init/io)
