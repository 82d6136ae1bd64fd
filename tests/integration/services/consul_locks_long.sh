#!/usr/bin/env bash
# (long) consul_locks.sh with ten leaders killed and five frozen.
exec "$(dirname "$0")/consul_locks.sh" 15
