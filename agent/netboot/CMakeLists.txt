# Machines that start over the network: what servers answer them, and who is let in (README.md).
steppe_room(agent/netboot
  ROOMS init/base init/io init/hcl init/machine init/sys/kernel init/upgrade/verify agent/schema agent/state agent/endpoint
        agent/cipher agent/http agent/images agent/server agent/rollout
  SYSTEM crypto
  TEST_ROOMS image/uki tests/sim)
steppe_fuzz(fuzz_netboot SOURCES netboot_fuzz.cc ROOMS agent/netboot)
if(TARGET agent_netboot_test)
  target_sources(agent_netboot_test PRIVATE ${CMAKE_SOURCE_DIR}/agent/server/test_cluster_test.cc)
endif()
