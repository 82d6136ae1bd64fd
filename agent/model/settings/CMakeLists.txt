# The settings that a job gives in `meta`: their table, their values, and the checks that follow from the table.
steppe_room(agent/model/settings ROOMS agent/schema init/base init/hcl TEST_ROOMS agent/model TEST_SYSTEM re2)
