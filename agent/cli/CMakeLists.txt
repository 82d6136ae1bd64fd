# The list of all commands, help, and dispatch. Each folder below it adds one group.
steppe_room(agent/cli
  ROOMS agent/cli/address agent/cli/debug agent/cli/declared agent/cli/health agent/cli/intention
        agent/cli/acl agent/cli/alloc agent/cli/cluster agent/cli/container agent/cli/core agent/cli/files agent/cli/job agent/cli/machine
        agent/cli/node agent/cli/operator agent/cli/rollout agent/cli/tenancy agent/cli/volume agent/cli/data init/base init/hcl
        agent/cli/secure agent/cli/backup agent/cli/content agent/cli/power agent/cli/compose agent/cli/ingress
  TEST_ROOMS agent/http agent/schema init/io)
