# URLs and percent-encoding (decision 0502).
steppe_room(agent/lib/url ROOMS init/base)
