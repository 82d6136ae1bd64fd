# Is this file an image for this machine? PE sections, Authenticode digest and signature, manifest. Meant for a child process
# that has given up all else (init/sys/kernel/self_confine.h) and hands back one record.
steppe_room(init/upgrade/verify ROOMS init/base init/frame init/upgrade init/upgrade/extension SYSTEM crypto TEST_ROOMS init/io image/uki image/sign)
steppe_compile_alone(fitness.cc)
if(STEPPE_TREE STREQUAL "asan")
  # UBSan opens a pipe to probe an object's memory. The child may have no descriptor left, and then every object looks invalid.
  target_compile_options(init_upgrade_verify PRIVATE -fno-sanitize=vptr)
endif()
