# Which of a node's cores and devices a task gets.
steppe_room(agent/scheduler/hardware ROOMS agent/model agent/model/devices agent/model/groups agent/schema drivers/api
            init/base)
target_compile_options(agent_scheduler_hardware PRIVATE -ffp-contract=off)
