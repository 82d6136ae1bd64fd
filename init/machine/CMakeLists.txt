# What a machine is told about itself: its configuration, where that came from, and how its disk is laid out.
steppe_room(init/machine ROOMS init/base init/boot init/hcl init/machine/network init/sys/kernel
            TEST_ROOMS init/io tests/reference)
steppe_compile_alone(gpt_write.cc sources.cc)
