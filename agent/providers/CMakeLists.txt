# Clients of a real Consul agent and a real Vault.
steppe_room(agent/providers ROOMS agent/discover/cloud agent/fetch agent/http agent/schema agent/tls init/base init/io init/json)
