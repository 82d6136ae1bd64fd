#!/usr/bin/env bash
# (soak) kill -9 of the agent at 100 drawn moments, 30 of them inside the start or stop of a task or a rotation; 50 tasks.
exec "$(dirname "$0")/agent_death.sh" 100 50 30
