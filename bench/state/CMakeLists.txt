steppe_program(bench-state SOURCES state_main.cc ROOMS bench/report agent/state agent/state/memory)
