# Rollouts: their rules over a model of 1,000 machines, and all of their code in small simulated clusters.
steppe_room(tests/rollout HOT ROOMS init/base agent/schema agent/os/rollout
  TEST_ROOMS init/io init/upgrade image/sign image/uki agent/endpoint agent/os/images agent/os/profiles agent/machine agent/server
        agent/tls init/machine agent/server/nodes agent/state tests/cluster tests/sim)

# tests/sim/run starts it.
steppe_program(steppe-sim-rollout SOURCES seeds_main.cc ROOMS tests/rollout)

steppe_fuzz(fuzz_rollout_file SOURCES file_fuzz.cc ROOMS init/base agent/cli agent/cli/rollout agent/os/rollout)
