#!/usr/bin/env bash
# The console's status page and commands, by the machine service beside hosts' agents. machine_rescue.sh has a guest.
. /src/tests/integration/lib/site.sh
. /src/tests/integration/lib/typing.sh
# shellcheck disable=SC2034 # lib/site.sh reads it
agent_settings='cluster { mdns = false }'

configure() {
  printf 'version = 1\nidentity { hostname = "%s" }\n%s\n' "$1" "${2:-}" >"$work/$1/root/efi/steppe.hcl"
  printf 'network { dhcp_on_others = false }\n' >>"$work/$1/root/efi/steppe.hcl"
}
allow_rescue() {
  configure "$1" 'console { rescue = true }'
  kill -HUP "$(pgrep -f "^$bin/steppe-node machine -root $work/$1/root")"
  await grep -q 'read again' "$work/$1/node.log"
}

# Its machine service sees no disk, and leaves the address to the site.
add_host_with_console() {
  local root=$work/$1/root
  add_host "$1"
  mkdir -p "$root"/{efi,dev,sys/block,sys/class/tty/console}
  echo ttyS0 >"$root/sys/class/tty/console/active"
  configure "$1"

  mkfifo "$work/$1/keys"
  setsid -f /src/tests/integration/programs/serial_line.py "$root/dev/ttyS0" <>"$work/$1/keys" >"$work/$1/console"
  await test -e "$root/dev/ttyS0"
  on "$1" setsid -f "$bin/steppe-node" machine -root "$root" -agent "$bin/steppe" -kind veth >"$work/$1/node.log" 2>&1
  await on "$1" test -d /run/steppe/agent.d
}

form_cluster s1 s2
for host in s3:server c1:client; do
  add_host_with_console "${host%:*}"
  enroll "${host%:*}" join "$(join_token "${host#*:}")"
done
must steppe var put shop password=kept
late_token=$(join_token client)
until_text "there are three voters" '^1$' query operator/autopilot/health .FailureTolerance

until_text "a server's page has its cluster" '^Cluster .*reaches 3 of 3 servers, leader s' page_of s3
expect_text "and the UI's address" '^Web UI +https://10.96.0.3:4646/ui/$' page_of s3
until_text "a client's has no problems" '^Problems +none' page_of c1
answers "a missing card gets no address" c1 'address 10.96.0.99/24 device eth9' 'no such device.*There are: .'

for command in token recover reset; do answers "$command is off by default" s3 $command 'rescue commands are off'; done
allow_rescue s3
allow_rescue c1
for command in token recover; do answers "a client refuses $command" c1 $command "use a server's console"; done
answers "a cluster with a quorum is not recovered" s3 recover 'the quorum is not lost'
answers "a follower gives a token" s3 token 'Earlier tokens'
NOMAD_TOKEN=$(shown_token) expect_text "which is an administrator's" '^management$' query acl/token/self .Type

# Two servers and the token are lost, and the third server gets another address.
power_off s1 s2
set_address s3 10.96.0.33
talk_to s3
NOMAD_TOKEN=
until_text "the page says what to do" '^Problem .*no quorum.*type: recover' page_of s3
answers "there is no token without a quorum" s3 token 'type recover first'
answers "a recovery names what it drops" s3 recover 's2 at 10.96.0.2:4647, which does not answer'
answers "and needs the machine's name" s3 yes 'nothing was changed'

types s3 recover "this machine's name"
types s3 s3 'The agent restarts'
until_text "the server leads alone" 'reaches 1 of 1 servers, leader s3' page_of s3
types s3 token 'Earlier tokens'
NOMAD_TOKEN=$(shown_token)
until_text "its token reads the old secrets" '^kept$' query var/shop .Items.password
expect "no log has that token" not grep -q "$NOMAD_TOKEN" s3/agent.log s3/node.log
said=$(steppe cluster member remove -yes s1 2>&1)
expect_text "a lost server can be removed" 's1 is removed' echo "$said"
expect "and the other lost one does not count as a server" not grep 'two servers' <<<"$said"

add_host s4
enroll s4 init
until_text "the client has lost its servers" '^Problem .*type: server ADDRESS' page_of c1
answers "another cluster's server is refused" c1 'server 10.96.0.4' 'has not proved.*certificate'
answers "its own is taken" c1 'server 10.96.0.33' 'is a server of this cluster'
until_text "and it is back" 'client, connected' page_of c1

add_host_with_console c2
printf 'data_dir = "/var/lib/steppe"\nclient { enabled = true }\ncluster {\nenabled = true\njoin_token = "%s"\n}\n' \
  "$late_token" >c2/config/token.hcl
answers "a machine that has not joined takes a server too" c2 'server 10.96.0.33' 'It will try 10.96.0.33'
start_agent_on c2
until_text "and joins by a token whose addresses are all gone" 'client, connected' page_of c2
end_test
