# The commands volume and plugin.
steppe_room(agent/cli/volume
  ROOMS agent/cli/core agent/model agent/model/advice agent/schema init/base init/hcl init/io init/json)
steppe_fuzz(fuzz_volume_spec SOURCES volume_spec_fuzz.cc ROOMS agent/cli/volume)
