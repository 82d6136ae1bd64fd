# The same requests to agents of ours and of Nomad. Built when asked for: bench/report/run nomad
steppe_program(bench-nomad SOURCES nomad_main.cc agent_process.cc connection.cc ROOMS bench/report init/base)
set_target_properties(bench-nomad PROPERTIES EXCLUDE_FROM_ALL TRUE)
