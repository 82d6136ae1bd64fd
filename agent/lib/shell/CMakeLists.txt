# Quotes the words of commands that people paste into a shell.
steppe_room(agent/lib/shell ROOMS init/base)
