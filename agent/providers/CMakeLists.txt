# Clients of a real Consul agent and a real Vault.
steppe_room(agent/providers ROOMS agent/acl agent/fetch agent/http agent/resolver agent/schema agent/tls init/base init/io)
