# Reads a spreadsheet's list of devices and the names that they are to have.
steppe_room(agent/lib/name_list ROOMS init/base)

steppe_fuzz(fuzz_name_list SOURCES name_list_fuzz.cc ROOMS agent/lib/name_list)
