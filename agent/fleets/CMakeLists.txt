# Which version of a job each device is to run, and what its failures say. Pure.
steppe_room(agent/fleets ROOMS agent/state/floor agent/model/groups agent/model/schedule agent/model/settings agent/state/settings
        agent/model agent/model/updates agent/schema agent/state agent/state/edge init/base)
