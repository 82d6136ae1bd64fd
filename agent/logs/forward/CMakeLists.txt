# Sends the lines of tasks, the agent and the kernel to syslog and Loki.
steppe_room(agent/logs/forward
  ROOMS agent/fetch agent/http agent/logs agent/logs/settings agent/lib/resolver agent/schema agent/telemetry agent/tls
        agent/lib/http_message init/base init/io init/json init/sys/kernel)
steppe_fuzz(fuzz_log_forwarding SOURCES forward_fuzz.cc ROOMS agent/logs/forward)
