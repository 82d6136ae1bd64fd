#!/usr/bin/env bash
# A stand-in rig that is left alone: cards that fail, profiles and their trials, fans, huge pages, the reboot policy.
[ "$(id -u)" = 0 ] || { printf 'SKIPPED %s: device nodes need root\n' "${0##*/}"; exit 0; }
. "$(dirname "$0")/../lib/agent.sh"
. "$(dirname "$0")/../lib/rig.sh"
for bus in 1 2 3 4; do nvidia_card $bus "RTX 3080" 10240; done
amd_card 5; amd_card 6
put "$rig/sys/kernel/mm/hugepages/hugepages-2048kB" nr_hugepages=0
card() { echo "$nvml/$(slot "$1")"; }

{
  printf 'acl { enabled = true }\nplugin "raw_exec" {\n  config { enabled = true }\n}\n'
  devices_plugin "$(cat <<HCL
    interval         = "200ms"
    hang_timeout     = "3s"
    recover_after    = "1s"
    huge_pages_2m    = 128
    cluster_profiles = true
    profile "quiet" {
      model             = "*RTX 3080"
      power_limit_watts = 220
      core_clock_mhz    = 1400
      fan_percent       = 70
      trial             = "1s"
    }
    profile "radeon" {
      model             = "*RX 6800*"
      power_limit_watts = 150
      fan_percent       = 60
      trial             = "1s"
    }
    reboot_on_fault {
      after   = "1s"
      limit   = 1
      command = ["/bin/sh", "-c", "echo reboot >>$work/reboots"]
    }
HCL
  )"
} >"$work/agent.hcl"
start_rig() {
  "$bin/steppe" agent -http-port "$port" -server -client -data-dir "$work/data" -bind 127.0.0.1 -config "$work/agent.hcl" \
    >>"$work/agent.log" 2>&1 </dev/null &
  agent_pid=$!
}
start_rig
until_text "the first token" '"SecretID"' steppe acl bootstrap -json || exit 1
NOMAD_TOKEN=$(jq -r .SecretID "$work/out"); export NOMAD_TOKEN

settings() { (cd "$(card "$1")" && echo "$(<limit) $(<core) $(<fan1) $(<manual0) $(<manual1) $(<memory_offset)"); }
amd_settings() { (cd "$(hwmon "$1")" && echo "$(<power1_cap) $(<pwm1) $(<pwm1_enable)"); }
for bus in 1 2 3 4; do until_text "a profile passes its trial" "$(slot $bus): profile .quiet. is in use" node_status; done
for bus in 5 6; do until_text "on AMD too" "$(slot $bus): profile .radeon. is in use" node_status; done
expect_text "an NVIDIA card has it" '^220000 1400 70 1 1 0$' settings 1
expect_text "and an AMD card its own" '^150000000 153 1$' amd_settings 5
expect_text "huge pages are reserved" '^128$' cat "$rig/sys/kernel/mm/hugepages/hugepages-2048kB/nr_hugepages"
expect_text "and no task is promised their memory" '^256 128$' eval 'node_json | jq -r "\"\(.ReservedResources.Memory.MemoryMB) \(.Attributes[\"memory.hugepages.2m\"])\""'

# A write that lands while the agent applies a profile looks like the card's refusal of it. So each card loses one of
# the settings that the agent reads back, by a rename. The core clock is not read back.
reset_to() { echo "$1" >"$work/setting"; mv "$work/setting" "$2"; }
put "$(card 1)" core=0
reset_to 320000 "$(card 1)/limit"
reset_to 0 "$(card 2)/manual0"
reset_to 255000000 "$(hwmon 5)/power1_cap"
reset_to 2 "$(hwmon 6)/pwm1_enable"
for bus in 1 2; do until_text "after a reset the limits are set again" '^220000 1400 70 1 1 0$' settings $bus; done
for bus in 5 6; do until_text "on AMD too" '^150000000 153 1$' amd_settings $bus; done

cat >"$work/miner.hcl" <<'HCL'
job "miner" {
  group "g" {
    count = 3
    reschedule {
      delay          = "5s"
      delay_function = "constant"
      unlimited      = true
    }
    task "t" {
      driver = "raw_exec"
      config {
        command = "/bin/sh"
        args    = ["-c", "echo $CUDA_VISIBLE_DEVICES; exec sleep 600"]
      }
      resources {
        memory = 16
        device "nvidia/gpu" {}
      }
    }
  }
}
HCL
steppe job run -detach "$work/miner.hcl" >/dev/null
allocs() { steppe operator api '/v1/allocations?resources=true'; }
# The cards of the running tasks, and their restarts.
placed() { allocs | jq -r '[.[] | select(.ClientStatus == "running") | "\(.AllocatedResources.Tasks.t.Devices[0].DeviceIDs[0]):\(.TaskStates.t.Restarts)"] | sort | join(" ")'; }
on_card() { allocs | jq -r ".[] | select(.ClientStatus == \"running\" and .AllocatedResources.Tasks.t.Devices[0].DeviceIDs[0] == \"GPU-$1\") | .ID"; }
task_events() { allocs | jq -r '.[].TaskStates.t.Events[]?.DisplayMessage'; }
until_text "three tasks have a card each" '^GPU-1:0 GPU-2:0 GPU-3:0$' placed
bystander=$(on_card 3)
until_text "a raw_exec task is told which" '^GPU-3$' steppe alloc logs "$bystander"

touch "$(card 1)/lost_at_set"
reset_to 320000 "$(card 1)/limit"
until_text "a card that is lost is named by its slot" 'GPU 0000:01:00.0 \(NVIDIA GeForce RTX 3080\) is unhealthy: it has fallen off the bus' node_events
until_text "its task is told" 'GPU 0000:01:00.0 is unhealthy' task_events
until_text "the policy reboots the machine" '^reboot$' cat "$work/reboots"
until_text "and then keeps its limit" 'Not rebooting: the limit is 1 in 24h' node_events
until_text "only that task moves" '^GPU-2:0 GPU-3:0 GPU-4:0$' placed
reset_to 320000 "$(card 1)/limit"
rm "$(card 1)/lost"
until_text "the card comes back" '0000:01:00.0 .* is healthy again' node_events
expect_text "with its limits" '^220000 1400 70 1 1 0$' settings 1

put "$(card 2)" xid=43
touch "$(card 4)/hang"
until_text "a card that hangs its library" '0000:04:00.0 .* is unhealthy: its driver has not answered for 3s' node_events
expect_text "a program's own Xid is no fault of its card" '0000:02:00.0 .* true ' node_status
put "$(card 2)" celsius=95
until_text "a card that is too hot" '0000:02:00.0 .* is unhealthy: it is too hot: 95 °C' node_events
until_text "has its fans on automatic" '^220000 1400 70 0 0 0$' settings 2
printf '\xff%.0s' {1..8} >"$(pci 5)/config"; mkdir "$(pci 6)/devcoredump"
until_text "an AMD card that reads as all ones" '0000:05:00.0 .* is unhealthy: it has fallen off the bus' node_events
until_text "and one that its driver has reset" '0000:06:00.0 .* is unhealthy: it has hung' node_events
expect_text "the task on the sound card has run throughout" "^$bystander$" on_card 3
expect_text "the machine was rebooted once" '^1$' grep -c . "$work/reboots"
rm "$(card 4)/hang"; put "$(card 2)" celsius=60; put "$(pci 5)" config=present.
until_text "all cards recover" '^6$' eval 'node_status | grep -c "/gpu/.* true "'

profiles() { steppe var put -force steppe/gpu-profiles "$@" >/dev/null; }
profiles "fast=cards=GPU-1, power_limit_watts=500"
until_text "a profile outside the GPU's range is refused" '0000:01:00.0: profile "fast" is refused: power_limit_watts = 500 is outside the GPU.s range of 100 to 370; the GPU has the earlier profile "quiet"' node_status
profiles "fast=cards=GPU-1, watts=500"
until_text "and so is one with a wrong key" 'profile of the cluster is refused: .*watts' node_events
profiles "fast=cards=GPU-1, memory_clock_mhz=5001"
until_text "one that the driver does not take is reverted" 'profile "fast" failed its trial and was reverted \(memory_clock_mhz = 5001: the GPU does not support it' node_status
profiles "fast=cards=GPU-1, power_limit_watts=300, memory_offset_mhz=3000"
until_text "a profile under which the card faults is reverted" 'profile "fast" failed its trial and was reverted \(its driver reports Xid 62' node_status
until_text "and the card has the earlier one" '^220000 1400 70 1 1 0$' settings 1
profiles "fast=cards=GPU-1, power_limit_watts=300, memory_offset_mhz=2000"
until_text "a changed profile gets a new trial" '^300000 0 70 0 0 2000$' settings 1

kill_agent
until_text "when the agent is killed, fans go back to automatic" '^220000 1400 70 0 0 0$' settings 3
until_text "on AMD too" '^150000000 153 2$' amd_settings 5
echo second-boot >"$rig/proc/sys/kernel/random/boot_id"
mv "$(pci 6)" "$work/removed"
start_rig
until_text "a profile under which the machine restarts is reverted" 'profile "fast" failed its trial and was reverted \(the machine restarted' node_status
expect_text "and the card has the earlier one" '^220000 1400 70 1 1 0$' settings 1
expect_text "a card that is missing after the restart is logged" 'GPU 0000:06:00.0 is missing' cat "$work/agent.log"

expect "a report is written" steppe machine report "$work/report.txt"
expect_text "it has the cards and their sensors" 'RTX 3080.*Temperature' tr -d '\n' <"$work/report.txt"
expect_text "and no token or configuration" '^0$' grep -c -e "$NOMAD_TOKEN" -e "$work" "$work/report.txt"
end_test
