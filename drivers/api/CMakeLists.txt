steppe_room(drivers/api ROOMS init/base init/frame init/io init/sys/kernel TEST_ROOMS drivers/exec drivers/raw_exec drivers/mock)
steppe_fuzz(fuzz_cuda_requirements SOURCES cuda_requirements_fuzz.cc cuda_requirements.cc ROOMS init/base)
