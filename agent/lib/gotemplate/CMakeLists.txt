# Go's text/template, for `template` blocks and for `-t` of the commands.
steppe_room(agent/lib/gotemplate ROOMS agent/lib/url init/base)
