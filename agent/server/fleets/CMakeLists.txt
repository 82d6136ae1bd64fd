# The leader's part of fleets: verdicts of devices, releases and holds, and who runs what.
steppe_room(agent/server/fleets
  ROOMS agent/state/floor agent/model/schedule agent/model/settings agent/server/services
        agent/endpoint agent/fleets agent/model agent/model/updates agent/scheduler agent/schema agent/server/core
        agent/server/jobs agent/server/nodes agent/state agent/state/edge init/base init/io)
