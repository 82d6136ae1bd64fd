steppe_room(agent/lib/filter ROOMS agent/schema init/base SYSTEM re2)

steppe_fuzz(fuzz_filter SOURCES filter_fuzz.cc ROOMS agent/lib/filter)
