#!/usr/bin/env bash
# What the kernel runs to have the machine end in order (kernel/reboot.c) is heard by PID 1, which is a shell here, of processes of its own.
. "$(dirname "$0")/../lib/agent.sh"
# kernel_runs NAME WORDS...: steppe-init by that name.
kernel_runs() {
  # shellcheck disable=SC2016
  unshare --pid --fork bash -c 'trap "echo reboots" INT; trap "echo powers off" PWR; (exec -a "$0" "$@"); echo "ended with $?"' "$1" "$bin/steppe-init" "${@:2}"
}
expect_text 'a reboot' '^reboots$' kernel_runs /sbin/reboot
expect_text 'a power-off' '^powers off$' kernel_runs /proc/1/exe poweroff
expect_text 'nothing by another name' '^ended with 2$' kernel_runs /sbin/halt
end_test
