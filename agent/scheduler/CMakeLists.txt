# A pure core: (snapshot, evaluation, now) in, plan and evaluations out. Scores must be the same bits on every machine,
# so the compiler may not fuse multiply and add where the processor could.
steppe_room(agent/scheduler HOT ROOMS agent/model/standby agent/state/edge
        init/base agent/schema agent/model agent/state agent/model/devices agent/state/encoding agent/volumes)
target_compile_options(agent_scheduler PRIVATE -ffp-contract=off)
