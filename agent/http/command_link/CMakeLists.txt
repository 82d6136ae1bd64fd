# What a command keeps from one request to its agent to the next.
steppe_room(agent/http/command_link ROOMS agent/http init/archive init/base init/io)
