# The kinds of declarations in a cluster's folder, apart from jobs.
steppe_room(agent/cli/declared_kinds
  ROOMS agent/acl agent/cli/core agent/cli/declared_base agent/cli/declared_blocks agent/cli/ingress agent/cli/node
        agent/cli/volume agent/model/advice agent/schema init/base init/io init/machine init/upgrade
  TEST_ROOMS agent/state agent/state/settings)
