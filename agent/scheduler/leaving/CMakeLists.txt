# Which allocations do not simply leave a draining node.
steppe_room(agent/scheduler/leaving ROOMS agent/model/overlap
        agent/model/standby agent/model agent/schema agent/state agent/volumes)
