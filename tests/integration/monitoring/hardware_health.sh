#!/usr/bin/env bash
# A host's failing parts, from stand-in files of sysfs, are conditions. Its drive's wear shows in commands, metrics and the web UI.
. /src/tests/integration/lib/site.sh
. /src/tests/integration/lib/advice.sh

# put PATH VALUE...: writes attributes below the host's /sys.
put() {
  while [ $# -gt 0 ]; do
    mkdir -p "sys/$(dirname "$1")"
    echo "$2" >"sys/$1"
    shift 2
  done
}
card=class/block/mmcblk0 array=class/block/md0/md
put $card/size 2048 $card/device/name DG4032 $card/device/serial 0x5e1a $card/device/life_time '0x0a 0x01'
put $array/degraded 1 $array/raid_disks 2 $array/dev-mmcblk0/state in_sync
put class/hwmon/hwmon0/name rpi_volt class/hwmon/hwmon0/in0_lcrit_alarm 1
put class/hwmon/hwmon1/name k10temp class/hwmon/hwmon1/temp1_input 96000
cp -r sys/class/block sys/block

agent_settings='telemetry { publish_node_metrics = true }'
add_host s1
for directory in class block; do must on s1 mount --bind "$work/sys/$directory" "/sys/$directory"; done
enroll s1 init
eval "$(steppe_on s1 context env)"
talk_to s1

until_text "a worn drive is named by its serial number" 'mmcblk0 \(DG4032, serial number 0x5e1a\) has used 90%' steppe health
for kind in array-degraded overheating undervoltage; do
  until_text "$kind has a next step" '"NextStep": "[A-Z]' condition $kind 'node s1'
done
expect_text "the advice lists the host's disks with their wear" 'mmcblk0 .* worn +90%' pasted drive-worn 'node s1' 'machine disks'
until_text "the wear is a metric" '^steppe_client_drive_wear_percent\{.*drive="mmcblk0".*\} 90$' api 'metrics?format=prometheus'
expect "and is on the node's page" env STEPPE_ADDR="$NOMAD_ADDR" node /src/agent/ui/tests/drives.js "$(node_id s1)"

put $card/device/serial 0x77b2 $card/device/life_time '0x01 0x01' $array/degraded 0
until_text "a new drive ends its condition" '^false$' condition drive-worn 'node s1'
until_text "and that of the array" '^false$' condition array-degraded 'node s1'
end_test
