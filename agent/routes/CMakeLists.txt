# What an agent answers itself, whichever roles it has, and the doors by which requests come in.
steppe_room(agent/routes
  ROOMS agent/client/api agent/client/link agent/cluster/connections agent/config agent/endpoint agent/http agent/telemetry/logging agent/lib/resolver
        agent/schema agent/server/core agent/server/membership agent/monitoring/metrics agent/telemetry agent/ui agent/lib/url init/base
        agent/routes/openapi init/io init/json init/machine/network init/sys/device init/sys/kernel)
