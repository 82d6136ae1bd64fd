# Renders template blocks.
steppe_room(agent/client/templates
  ROOMS agent/client/context agent/gotemplate agent/gotemplate/library agent/schema agent/sockaddr init/base
        init/io init/json init/sys/device)
