# A pure core: (snapshot, evaluation, now) in, plan and evaluations out. Scores must be the same bits on every machine,
# so the compiler may not fuse multiply and add where the processor could.
steppe_room(agent/scheduler HOT ROOMS agent/model/floating agent/model/overlap
        agent/scheduler/holders agent/scheduler/floor agent/state/floor agent/model/advice agent/state/settings
        agent/model/settings agent/scheduler/hardware agent/scheduler/leaving
        agent/fleets agent/model/schedule agent/model/updates
        agent/model/standby agent/state/edge
        agent/model/groups
        init/base agent/schema agent/model agent/state agent/state/encoding agent/volumes agent/model/devices)
target_compile_options(agent_scheduler PRIVATE -ffp-contract=off)
