# How the nodes of one network agree on the holder of a floating address. Pure.
steppe_room(agent/client/floating/protocol ROOMS init/base init/sys/kernel)
steppe_fuzz(fuzz_address_frames SOURCES frames_fuzz.cc ROOMS agent/client/floating/protocol)
