# Clients of a real Consul agent and a real Vault.
steppe_room(agent/services/providers ROOMS agent/acl agent/fetch agent/http agent/lib/resolver agent/schema agent/tls agent/lib/url init/base init/io)
