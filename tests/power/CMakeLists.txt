# Power cuts: states of a disk rebuilt from the writes that a guest made (tests/integration/machines/power_cuts.sh).
steppe_room(tests/power ROOMS init/base init/machine init/sys/fat init/upgrade tests/sim/slots)
steppe_program(power-states SOURCES power_states_main.cc ROOMS tests/power)
add_executable(steppe-power-probe probe_main.cc ${CMAKE_SOURCE_DIR}/tests/vm/probe/report.cc)
target_include_directories(steppe-power-probe PRIVATE ${CMAKE_SOURCE_DIR})
target_compile_options(steppe-power-probe PRIVATE -fno-sanitize=all)
target_link_options(steppe-power-probe PRIVATE -static -fno-sanitize=all)
