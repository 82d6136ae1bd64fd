# Slots: which image file boots next, and how files change so that a power cut at any moment leaves one that does.
steppe_room(init/upgrade ROOMS init/base init/frame SYSTEM crypto)
steppe_compile_alone(planner.cc slots.cc)
