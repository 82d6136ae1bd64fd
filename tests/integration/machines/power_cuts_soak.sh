#!/usr/bin/env bash
# (soak) power_cuts.sh with 20,000 states, of which 200 are booted.
export STEPPE_POWER_STATES=20000 STEPPE_POWER_BOOTS=200
exec "$(dirname "$0")/power_cuts.sh"
