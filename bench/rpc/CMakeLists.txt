# Built when asked for: ninja rpc_bench && bin/rpc_bench
steppe_program(rpc_bench SOURCES rpc_bench.cc ROOMS bench/report agent/rpc agent/tls init/io init/base)
set_target_properties(rpc_bench PROPERTIES EXCLUDE_FROM_ALL TRUE)
