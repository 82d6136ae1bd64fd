# User data from a volume beside the machine's disk, as clouds without a metadata service hand it over.
steppe_room(init/machine/nocloud ROOMS init/base init/machine init/sys/fat init/sys/kernel SYSTEM z yaml)
steppe_compile_alone(user_data.cc)
steppe_fuzz(fuzz_network_config SOURCES network_config_fuzz.cc ROOMS init/machine/nocloud)
