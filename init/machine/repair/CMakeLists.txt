# What a full repair of a partition leaves behind, and the names that it needs to put lost files back.
steppe_room(init/machine/repair ROOMS init/base init/sys/kernel)
steppe_fuzz(fuzz_repair_records SOURCES records_fuzz.cc ROOMS init/machine/repair)
