# Servers by the APIs of clouds. A room of its own, so that reading a configuration needs neither HTTP nor TLS.
steppe_room(agent/cluster/discover/cloud ROOMS agent/fetch agent/lib/document agent/lib/sigv4 agent/lib/http_message init/base init/io init/json agent/cluster/discover agent/http agent/tls SYSTEM crypto)
