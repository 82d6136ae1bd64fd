# The commands `cluster export`, `plan` and `apply`, and their engine, which knows no kind.
steppe_room(agent/cli/declared
  ROOMS agent/cli/core agent/cli/declared_base agent/cli/declared_blocks agent/cli/declared_jobs
        agent/cli/declared_kinds agent/http agent/model/advice agent/schema init/base init/io)
steppe_fuzz(fuzz_keyed_lines SOURCES keyed_lines_fuzz.cc ROOMS agent/cli/declared)
