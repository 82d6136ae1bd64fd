# Makes and applies one delta, as a server and a machine do. bench/deltas/run calls it.
steppe_program(bench-delta SOURCES delta_main.cc ROOMS init/base init/upgrade/delta)
