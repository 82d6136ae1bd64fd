# Renders template blocks.
steppe_room(agent/client/templates
  ROOMS agent/client/context agent/gotemplate agent/gotemplate/library agent/schema init/base init/json)
