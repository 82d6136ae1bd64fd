# A machine's own kernel arguments, as the files from which its boot loader takes them. Pure.
steppe_room(init/upgrade/arguments ROOMS init/base init/upgrade init/upgrade/verify TEST_ROOMS image/sign init/io)
steppe_fuzz(fuzz_arguments SOURCES arguments_fuzz.cc ROOMS init/upgrade/arguments)
