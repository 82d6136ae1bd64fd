#!/usr/bin/env bash
# Under systemd, a reboot stops a task as its job says and brings it back, and a restart of the agent leaves it running.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/keepers.sh
mkdir /dev/shm/cgroups
mount -t cgroup2 none /dev/shm/cgroups || skip_test "systemd needs cgroup2"
cgroup=/dev/shm/cgroups$(sed -n 's/^0:://p' /proc/self/cgroup)/${work##*/}
mkdir "$cgroup" || skip_test "systemd needs a cgroup of its own"
is_off() { grep -q 'populated 0' "$cgroup/cgroup.events"; }
remove_cgroup() { echo 1 >"$cgroup/cgroup.kill"; await is_off; find "$cgroup" -depth -type d -exec rmdir {} +; }
on_exit "remove_cgroup; $verdict_cleanup"

server_settings=$short_heartbeats
client_settings='options { "driver.raw_exec.enable" = "1" }'
form_cluster s1 c1
close_node s1
stop_agent_on c1

# The units are the package's, systemd's own for a reboot, and one that stands for the network.
mkdir units
cp /usr/lib/systemd/system/{{sysinit,basic,shutdown,umount,final,reboot,network-online}.target,systemd-reboot.service} units
sed "s|^ExecStart=.*|ExecStart=$bin/steppe agent -config $work/c1/config\nStandardOutput=append:$work/c1/agent.log|" \
  /src/tools/package/steppe.service >units/steppe.service
printf '[Unit]\nWants=steppe.service link.service\n' >units/default.target
printf '[Unit]\nBefore=network-online.target\n[Service]\nRemainAfterExit=yes\nExecStop=sh -c "echo offline >>%s"\n' "$work/story" >units/link.service

boot_systemd() {
  cat /proc/sys/kernel/random/uuid >c1/boot_id
  on c1 setsid -f bash -c "echo 0 >$cgroup/cgroup.procs; exec \"\$@\"" - unshare --mount --pid --cgroup --fork --mount-proc bash -ec "
    mount -o bind,ro /proc/sys /proc/sys
    mount --bind c1/boot_id /proc/sys/kernel/random/boot_id
    mount -o remount,bind,ro /sys
    mount -t cgroup2 none /sys/fs/cgroup
    mount -t tmpfs none /run
    mount -t tmpfs none /usr/lib/systemd/system-generators
    cp -a /etc /run/etc && mount --bind /run/etc /etc
    [ ! -e /dev/console ] || mount --bind /dev/null /dev/console
    container=steppe SYSTEMD_UNIT_PATH=$work/units exec /usr/lib/systemd/systemd" >>c1/agent.log 2>&1 </dev/null
  await systemctl is-active steppe
}
systemctl() { nsenter -t "$(pgrep -xo systemd)" -m -p systemctl "$@"; }
story() { xargs <story; }
listed() { query 'service/web' length; }

boot_systemd
cat >task.sh <<SH
cd $work
trap 'echo TERM >>story' TERM
trap 'echo USR1 >>story; until rm go; do sleep 0.1; done; echo end >>story; exit' USR1
echo start >>story
while :; do sleep 1 & wait; done
SH
must steppe job run -detach - <<HCL
job "web" {
  group "g" {
    service {
      name     = "web"
      provider = "nomad"
    }
    task "t" {
      driver       = "raw_exec"
      kill_signal  = "SIGUSR1"
      kill_timeout = "30s"
      config {
        command = "/bin/bash"
        args    = ["$work/task.sh"]
      }
    }
  }
}
HCL
until_text "a service runs under systemd" '^1$' listed
await runs_on web c1
alloc=$(live web ID)

must systemctl restart steppe
await in_task web true
expect_text "a restart of the agent leaves its task running" '^start$' story

must systemctl reboot
until_text "a reboot gives the task its kill_signal" '^start USR1$' story
until_text "its service is withdrawn while it stops" '^0$' listed
touch go
await is_off
expect_text "it has ended before the network went" '^start USR1 end offline$' story

await node_is c1 down
find "$cgroup" -mindepth 1 -depth -type d -exec rmdir {} +
boot_systemd
until_text "it runs again" 'offline start$' story
until_text "in the same allocation" "^$alloc$" live web ID
until_text "with its service" '^1$' listed
end_test
