#!/usr/bin/env bash
# (soak) cluster_kills.sh with a thousand kills.
exec "$(dirname "$0")/cluster_kills.sh" 1000
