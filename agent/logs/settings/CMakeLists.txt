# What an agent's `logs` block says, and the addresses of receivers.
steppe_room(agent/logs/settings ROOMS agent/lib/url init/base)
