# What time it is, by other machines' word: SNTP.
steppe_room(init/machine/ntp ROOMS init/base init/io TEST_ROOMS tests/sim)
steppe_compile_alone(reading.cc)
