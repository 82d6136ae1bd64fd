#!/usr/bin/env bash
# The set-up page in Chromium (agent/ui/tests/setup.js), on hosts whose installer is a stand-in. machine_setup.sh has real ones.
. "$(dirname "$0")/../lib/site_packaged.sh"

# It "installs" the document's agent block or join token as this host's configuration.
cat >"$work/installer" <<'SH'
#!/bin/bash
root=${0%/usr/bin/*}
while read -r request; do
  case $request in
    hardware) tr -d '\n' <<'JSON'; echo ;;
{"Name": "steppe-02005e100001", "CanEncrypt": true, "Cards": [{"Name": "eth0", "MAC": "02:00:5e:10:00:01"}],
 "Extensions": [{"Name": "intel-gpu", "Suggested": true, "Available": true}, {"Name": "wifi", "Available": true}],
 "Disks": [{"Name": "sda", "Model": "Flash Drive", "Size": 16e9, "Booted": true},
           {"Name": "vda", "Size": 512e9, "Contents": [{"Label": "<b>Photos</b>", "Kind": "ext4", "Size": 511e9}]}]}
JSON
    'install vda -wipe')
      printf 'step %s\n' 'write a new partition table' 'write the image'
      until [ -e "$root/../../step-seen" ]; do sleep 0.1; done
      cat "$root/run/steppe/applied/steppe.hcl" >"$root/installed"; echo '{"Summary": "It is installed"}' ;;
    reboot) echo '{}'; kill $PPID ;;
    *) echo '{"Error": {"Message": "not expected"}}' ;;
  esac
done
SH

machine() {
  local root=$work/$1/root
  install -D "$work/installer" "$root/usr/bin/steppe-node"
  [ "$1" = s1 ] || install -D <(echo '{"VLAN": "10", "BondMode": "lacp", "Bond": ["eth0"]}') "$root/run/steppe/maintenance/network"
  on "$1" steppe maintenance -root "$root" -run "$root/run/steppe" >"$work/console-$1"
  [ -e "$root/installed" ] || return
  sed -n 's/^ *hostname/name/p; /^  cluster/,/^  }/p; s/^  token\(.*\)/cluster {\nenabled = true\njoin_token\1\n}/p
    $a bind_addr = "0.0.0.0"' "$root/installed" >"$work/$1/etc/steppe.d/zz.hcl"
  start_agent_on "$1"
}
for host in s1 s2; do
  add_packaged_hosts $host
  machine $host &
  until_text "machine $host waits" '^code ' cat "$work/console-$host"
done
code() { sed -n 's/^code //p' "$work/console-$1"; }

guess() { on s2 curl -sk -H "Authorization: Bearer $1" https://10.96.0.1:4646/v1/setup/hardware; }
expect_text "the hardware is not shown without the code" 'its console shows a code' guess AAAAA-AAAAA
until_text "guesses are limited" 'too many wrong codes' guess AAAAA-AAAAA

STEP_SEEN=$work/step-seen node /src/agent/ui/tests/setup.js 10.96.0.1 "$(code s1)" 10.96.0.2 "$(code s2)" || bad "the set-up in a browser"
expect_text "the suggested extension is configured" 'use = \["intel-gpu"\]' cat "$work/s1/root/installed"
expect_text "a bond and a VLAN that were typed on the console are kept" 'mode = "lacp" .* vlan "vlan10" . parent = "bond0"' \
  bash -c "tr -s ' \\n' ' ' <$work/s2/root/installed"
expect_text "so is the mirror from the page" 'mirrors = \["http://10.96.0.1:5000"\]' cat "$work/s2/root/installed"
expect "the sticks stay blank" test -z "$(find "$work"/s?/root -name steppe.hcl)"
end_test
