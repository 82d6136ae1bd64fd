# User data from a volume beside the machine's disk, as clouds without a metadata service hand it over.
steppe_room(init/machine/nocloud ROOMS init/base init/sys/fat SYSTEM z)
steppe_compile_alone(user_data.cc)
