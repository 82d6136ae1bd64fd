# Renders template blocks.
steppe_room(agent/client/templates
  ROOMS agent/http
        agent/client/context agent/gotemplate agent/gotemplate/library agent/schema agent/sockaddr init/base
        init/json init/sys/device)
