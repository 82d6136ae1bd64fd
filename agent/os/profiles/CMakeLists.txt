# Machine profiles: their documents, each machine's target, and the rollouts that lead there (docs/profiles.md).
steppe_room(agent/os/profiles
  ROOMS agent/fleets
        init/base init/hcl init/io init/machine agent/config agent/endpoint agent/schema agent/state agent/os/images
        agent/os/rollout agent/os/rollout_file agent/server/core agent/server/enrollment agent/server/keyring
        agent/server/nodes
  TEST_ROOMS agent/scheduler)
steppe_fuzz(fuzz_profile SOURCES profile_fuzz.cc ROOMS agent/os/profiles)
