# The commands `cluster export`, `plan` and `apply`, and their engine.
steppe_room(agent/cli/declared
  ROOMS agent/http/command_link
        agent/cli/content agent/cli/core agent/cli/declared_base agent/cli/declared_jobs agent/cli/declared_kinds
        agent/model/advice agent/schema init/base init/io init/sys/kernel
  TEST_ROOMS agent/http)
