# Machines that start over the network: what servers answer them, and who is let in (docs/network-boot.md).
steppe_room(agent/os/netboot
  ROOMS agent/fleets agent/lib/url init/upgrade
        init/base init/io init/hcl init/machine init/sys/kernel init/upgrade/esp init/upgrade/verify agent/schema agent/state
        agent/endpoint agent/lib/cipher agent/http agent/os/images agent/server agent/server/core agent/server/keyring
        agent/os/rollout agent/server/enrollment agent/server/nodes
  SYSTEM crypto
  TEST_ROOMS agent/server/test_cluster image/uki tests/sim)
steppe_fuzz(fuzz_netboot SOURCES netboot_fuzz.cc ROOMS agent/os/netboot)
