#!/usr/bin/env bash
# (long) advice_nodes.sh with the web UI's calls in place of the commands.
exec env by_button=yes "$(dirname "$0")/advice_nodes.sh"
