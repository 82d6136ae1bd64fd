# A server's files of records: its own, and its copies of the other servers'.
steppe_room(agent/changes/journal ROOMS agent/schema init/base init/io init/json TEST_ROOMS tests/sim)
steppe_fuzz(fuzz_change_journal SOURCES journal_fuzz.cc ROOMS agent/changes/journal)
