#!/usr/bin/env bash
# The set-up page in Chromium finds an installed disk, questions a dead network, and restores a cluster from a snapshot.
. /src/tests/integration/lib/site.sh

form_cluster s1 c1
must steppe var put shop password=kept
must steppe operator snapshot save backup.snap
steppe_on s1 operator root keyring recovery-key /var/lib/steppe >key
head -c 1000 backup.snap >cut.snap

# The machine runs from its boot medium, so the installer's stand-in only describes it.
add_host s2
root=/var/lib/machine
cat >installer <<'SH'
#!/bin/bash
while read -r request; do
  [ "$request" != reboot ] || kill $PPID
  jq -c . <<'JSON'
{"Name": "s1", "InstalledOn": "/dev/vda", "Cards": [{"Name": "eth0", "MAC": "02:00:00:00:00:a2"}],
 "Extensions": [{"Name": "shares", "Available": true, "Size": 2e6}],
 "Disks": [{"Name": "sda", "Size": 16e9, "Booted": true},
           {"Name": "vda", "Size": 512e9, "Contents": [{"Label": "STEPPE-DATA", "Kind": "crypto_LUKS", "Size": 511e9}]}]}
JSON
done
SH
must on s2 install -D installer $root/usr/bin/steppe-node

enter_maintenance() {
  # The program ends with its parent, and setsid does not stay.
  on s2 setsid -f sh -c '"$@"; exit' sh "$bin/steppe" maintenance -root $root -run $root/run/steppe >console 2>&1
  await grep '^code ' console
  code=$(sed -n 's/^code //p' console)
}

page() { curl -sSk -m 60 -H "Authorization: Bearer $code" "https://10.96.0.2:4646/v1/setup$1" "${@:2}"; }
# refused WHAT PATTERN NAME KEY
refused() {
  must page '' -X PUT -d "{\"Name\": \"$3\", \"SnapshotKey\": \"$4\"}"
  until_text "$1" "\"failed\".*$2" page ''
}

restart() {
  NOMAD_TOKEN=$(page '' | jq -r .Token)
  page /reboot -X PUT >/dev/null 2>&1

  # The agent gets the settings that a machine derives from the document.
  on s2 sed -n 's/^ *hostname/name/p; /^  cluster/,/^  }/p' $root/state/config/steppe.hcl >s2/config/document.hcl
  printf 'data_dir = "%s"\nserver { enabled = true }\nclient { enabled = true }\n' $root/state/agent >s2/config/image.hcl
  power_off s2
  power_on s2
}

enter_maintenance
node /src/agent/ui/tests/setup_restore.js installed 10.96.0.2 "$code" || bad "the page on an installed machine"

code=AAAAA-AAAAA expect_text "an upload needs the code" 'its console shows a code' page /snapshot -T cut.snap
refused "a restore needs a snapshot" 'upload the snapshot first' s2 "$(cat key)"
must page /snapshot -fT cut.snap
refused "that is whole" 'the snapshot cannot be restored' s2 "$(cat key)"
must page /snapshot -fT backup.snap
refused "and its own key" 'does not open the snapshot' s2 "$(head -c 32 /dev/zero | base64)"
refused "a client's name is not taken" 'has a client named c1' c1 "$(cat key)"
refused "a living cluster is not replaced" 'still runs at 10.96.0.1' s2 "$(cat key)"
expect "none of these has written anything" test -z "$(on s2 ls $root/state/config)"

power_off s1
node /src/agent/ui/tests/setup_restore.js restore 10.96.0.2 "$code" || { bad "the restore in a browser"; exit; }
old_token=$NOMAD_TOKEN
restart
talk_to s2
until_text "after a power cut, the page's token reads the snapshot's secrets" '^kept$' query var/shop .Items.password
NOMAD_TOKEN=$old_token expect_text "the old token is valid too" '^management$' query acl/token/self .Type
until_text "the client returns by itself" '"Meta"' api "client/metadata?node_id=$(node_id c1)"

must steppe var put later value=new
power_off s2
power_on s2
until_text "another start does not restore again" '^new$' query var/later .Items.value
expect "the snapshot and its key are gone" test "$(on s2 ls $root/state/config)" = steppe.hcl

# A server whose data is damaged ends up in maintenance mode, and is restored in place.
own_node=$(query agent/self .stats.client.node_id)
rm backup.snap
must steppe operator snapshot save backup.snap
stop_agent_on s2
on s2 truncate -s 10 $root/state/agent/server/identity
enter_maintenance
must page /snapshot -fT backup.snap
must page '' -X PUT -d "{\"Name\": \"s1\", \"SnapshotKey\": \"$(cat key)\"}"
until_text "a damaged server takes a snapshot" '"installed"' page ''
restart
await steppe node meta apply -node-id "$own_node" restored=again
until_text "and registers as the same node" '^again$' query "node/$own_node" .Meta.restored
end_test
