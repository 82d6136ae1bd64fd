# The numbers that tasks publish: their text format, and their series among the agent's metrics.
steppe_room(agent/telemetry/published ROOMS agent/schema agent/telemetry init/base)
steppe_fuzz(fuzz_published_numbers SOURCES published_fuzz.cc ROOMS agent/telemetry/published)
