# Reads the settings of a rollout as people write them, for the command line and for profiles.
steppe_room(agent/os/rollout_file ROOMS agent/schema init/base init/hcl)
