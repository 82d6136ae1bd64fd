# Switches machines on, and off and on again: by wake-on-LAN, Redfish or a job (docs/reference/power.md).
steppe_room(agent/os/power
  ROOMS agent/lib/http_message init/base init/io init/sys/kernel agent/endpoint agent/fetch agent/http agent/lib/document agent/lib/resolver agent/model
        agent/os/rollout agent/schema agent/server/core agent/server/jobs agent/server/keyring agent/server/nodes agent/state
        agent/tls
  TEST_ROOMS tests/sim)
