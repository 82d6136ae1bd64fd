# JSON or XML from another program, as a tree of named texts.
steppe_room(agent/lib/document ROOMS init/base init/json)
