# Which values a Compose project's files last gave to its variables.
steppe_room(agent/model/compose_secrets ROOMS agent/schema init/base)
