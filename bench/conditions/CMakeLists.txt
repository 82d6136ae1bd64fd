# What conditions cost a leader of 10,000 nodes. The cluster is that of the server's tests.
steppe_program(bench-conditions SOURCES conditions_main.cc
  ROOMS agent/server agent/monitoring/conditions init/base init/io SYSTEM agent_server_test_cluster)
