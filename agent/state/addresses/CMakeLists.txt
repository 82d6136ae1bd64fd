# What the state says of floating addresses: who may use one, who asks for it, and who holds it.
steppe_room(agent/state/addresses
  ROOMS agent/state/edge
        agent/model/groups
        agent/model/advice agent/model/floating agent/model/settings agent/schema agent/state init/base)
