#!/usr/bin/env bash
# (soak) consul_locks.sh with ten leaders killed and five frozen.
exec "$(dirname "$0")/consul_locks.sh" 15
