# The OpenAPI description of the HTTP API.
steppe_room(agent/routes/openapi ROOMS agent/endpoint agent/schema init/base init/json)
