# Reads and writes cluster.hcl, the shared file of a cluster's folder.
steppe_room(agent/cli/declared_blocks
  ROOMS agent/os/rollout_file agent/schema init/base init/hcl init/io init/sys/kernel)
steppe_fuzz(fuzz_cluster_file SOURCES cluster_file_fuzz.cc ROOMS agent/cli/declared_blocks)
