# Plans which running instances move to better nodes.
steppe_room(agent/scheduler/rebalance
  ROOMS agent/fleets agent/model agent/model/groups agent/model/updates agent/scheduler agent/schema agent/state
        agent/state/edge init/base)
