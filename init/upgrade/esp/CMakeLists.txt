# The slots of this machine: on its mounted ESP, with what its boot loader and its running image say. Blocking; run in a child.
steppe_room(init/upgrade/esp
  ROOMS init/base init/boot init/control init/frame init/json init/machine init/sys/fat init/sys/kernel init/upgrade init/upgrade/delta init/upgrade/extension init/upgrade/verify
  TEST_ROOMS init/io image/uki image/sign)
steppe_fuzz(fuzz_uboot_variables SOURCES uboot_variables_fuzz.cc ROOMS init/upgrade/esp)
if(STEPPE_TREE STREQUAL "asan")
  # Part of this room runs in the confined child of init/upgrade/verify, whose CMakeLists.txt has the reason.
  target_compile_options(init_upgrade_esp PRIVATE -fno-sanitize=vptr)
endif()
