# A cluster's folder, and what describes one kind of declaration in it.
steppe_room(agent/cli/declared_base ROOMS agent/cli/core agent/schema agent/lib/url init/base init/io init/upgrade)
