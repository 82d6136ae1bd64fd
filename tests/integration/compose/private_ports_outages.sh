#!/usr/bin/env bash
# (long) private_ports.sh, and then with a firewall in the way, without agents, and after a boot without servers.
exec "$(dirname "$0")/private_ports.sh" outages
