# Sourced by the tests that start images under QEMU: a small image over the build root's own kernel, and guests on UEFI firmware.
# shellcheck disable=SC2034 # variables are shared with the script that sources this
set -uo pipefail
. "$(dirname "${BASH_SOURCE[0]}")/verdict.sh"
. /src/tests/vm/image_cache.sh
bin=${STEPPE_BIN:-/src/build/release/bin}
work=$(mktemp -d /tmp/steppe-boot-XXXXXX)
guest_pid=
end_guest() { [ -n "$guest_pid" ] && kill "$guest_pid" 2>/dev/null && wait "$guest_pid" 2>/dev/null; guest_pid=; }
on_exit 'end_guest; rm -rf "$work"'

# spec FILE INITRD-MODULES [MORE-HCL [PROGRAM...]]: init, the agent and more programs, PATH or PATH=SOURCE, with what they link. What the caller has in
# `version`, `classes` and `agent` takes the place of what stands here.
spec() {
  local file=$1 initrd=$2 more=${3:-} version=${version:-0.0.7} classes=${classes:-'"virtio", "fs", "container"'} one from
  local programs=("/usr/bin/steppe=${agent:-$bin/steppe}" "/usr/bin/steppe-executor=$bin/steppe-executor" "${@:4}")
  {
    cat <<HCL
image { version = "$version" }
kernel {
  directory = "/"
  classes   = [$classes]
  initrd    = [$initrd]
  arguments = ["console=ttyS0", "quiet", "panic=-1", "no_timer_check", "cryptomgr.notests"]
}
boot {
  init  = "$bin/steppe-init"
  strip = true
}
compression {
  level = 1
  block = "128KiB"
}
# The build root's kernel is one for virtual machines.
hardening {
  waive "kernel CONFIG_AMD_IOMMU" { reason = "a kernel for guests" }
  waive "kernel CONFIG_HW_RANDOM_TPM" { reason = "a kernel for guests" }
}
$more
root {
  file "/usr/lib64/ld-linux-x86-64.so.2" {
    source = "/usr/lib64/ld-linux-x86-64.so.2"
    mode   = "0755"
  }
  link "/lib" { target = "usr/lib" }
  link "/lib64" { target = "usr/lib64" }
  file "/etc/passwd" { content = "root:x:0:0:root:/:/nonexistent\nnobody:x:65534:65534:nobody:/:/nonexistent\n" }
  file "/etc/group" { content = "root:x:0:\nnogroup:x:65534:\n" }
HCL
    for one in "${programs[@]}"; do printf '  file "%s" {\n    source = "%s"\n    mode   = "0755"\n    strip  = true\n  }\n' "${one%%=*}" "${one#*=}"; done
    for one in "${programs[@]}"; do ldd "${one#*=}" 2>/dev/null; done | sed -n 's|.* => \(/usr\)\?/lib\(/[^ ]*\).*|/usr/lib\2|p' | sort -u |
      while read -r from; do printf '  file "%s" { source = "%s" }\n' "$from" "$from"; done
    printf '}\n'
  } >"$file"
}

# Guests have one processor: of two, QEMU's emulation loses the second one's timer for good now and then, on a busy host, and what waits there waits for ever.

# guest LOG QEMU-WORDS...: starts one in the background; its serial line goes to LOG.
guest() {
  local log=$1; shift
  end_guest
  : >"$log"
  /src/tests/vm/qemu -smp 1 -m 1024 -nodefaults -display none -no-reboot -serial "file:$log" -device virtio-rng-pci "$@" </dev/null >>"$work/qemu.out" 2>&1 &
  guest_pid=$!
}
# The firmware's words; $1: its variables, $2: a disk.
firmware() { printf '%s\n' -machine q35 -drive if=pflash,format=raw,readonly=on,file=/usr/share/OVMF/OVMF_CODE_4M.fd -drive "if=pflash,format=raw,file=$1" -drive "if=none,id=disk,format=raw,snapshot=on,file=$2" -device virtio-blk-pci,drive=disk,bootindex=0; }
# until_line NAME LOG PATTERN: it stands there in the end. The deadline is generous: only a guest that hangs meets it.
until_line() {
  local name=$1 log=$2 pattern=$3 i
  for i in $(seq $((${STEPPE_VM_DEADLINE:-900} * 2))); do
    if grep -Eaq -- "$pattern" <(tr -d '\r' <"$log"); then ok "$name"; return 0; fi
    [ -d "/proc/$guest_pid" ] || break
    sleep 0.5
  done
  grep -Eaq -- "$pattern" <(tr -d '\r' <"$log") && { ok "$name"; return 0; }
  bad "$name: no \"$pattern\" on the console"; tail -c 3000 "$log"; tail -n 5 "$work/qemu.out"
  return 1
}

# ---- Machines whose API is asked

# What a machine with slots, a disk of its own and a network has beside its agent, for spec.
machine_programs=("/usr/bin/steppe-node=$bin/steppe-node" /usr/sbin/dhcpcd /usr/sbin/mke2fs /usr/sbin/e2fsck /usr/sbin/mkfs.fat)
. "$(dirname "${BASH_SOURCE[0]}")/slot.sh"
api_port=$((port + 20))
console=$work/console
steppe() { STEPPE_ADDR=http://127.0.0.1:$api_port "$bin/steppe" "$@"; }
# machine DISK QEMU-WORDS...: one that restarts by itself, on a disk that keeps what is written there. $console has all that it says, and what machines
# before it said; `steppe` asks its API. With -kernel, which is first by itself, `disk_order` is empty.
machine() {
  local disk=$1; shift
  end_guest
  /src/tests/vm/qemu -machine q35 -smp 1 -m 1024 -nodefaults -display none -chardev "file,id=console,path=$console,append=on" -serial chardev:console \
    -drive if=pflash,format=raw,readonly=on,file=/usr/share/OVMF/OVMF_CODE_4M.fd -drive "if=pflash,format=raw,file=$work/vars" -device virtio-rng-pci \
    -drive "if=none,id=disk,format=raw,file=$disk" -device "virtio-blk-pci,drive=disk${disk_order-,bootindex=0}" \
    -netdev "user,id=net,hostfwd=tcp:127.0.0.1:$api_port-:4646" -device virtio-net-pci,netdev=net,romfile= "$@" </dev/null >>"$work/qemu.out" 2>&1 &
  guest_pid=$!
}
# power_off NAME: it does so when told to, and its disk is at rest.
power_off() {
  local i
  steppe machine poweroff >"$work/out" 2>&1 || { bad "$1"; cat "$work/out"; return 1; }
  for i in $(seq $((${STEPPE_VM_DEADLINE:-900} * 2))); do [ -d "/proc/$guest_pid" ] || { wait "$guest_pid"; guest_pid=; ok "$1"; return 0; }; sleep 0.5; done
  bad "$1: it runs on"; tail -c 3000 "$console"; return 1
}
said() { cat "$console" 2>/dev/null | tr -d '\r' | grep -Eac -- "$1"; }
# seen NAME COUNT PATTERN: the console has it that often, in the end.
seen() {
  local i
  for _ in $(seq $((${STEPPE_VM_DEADLINE:-900} * 2))); do
    [ "$(said "$3")" -ge "$2" ] && { ok "$1"; return 0; }
    [ -d "/proc/$guest_pid" ] || break
    sleep 0.5
  done
  [ "$(said "$3")" -ge "$2" ] && { ok "$1"; return 0; }
  bad "$1: \"$3\" $(said "$3") times on the console, not $2"; tail -c 4000 "$console"; tail -n 5 "$work/qemu.out"
  return 1
}
# answers NAME PATTERN WORDS..., refuses NAME PATTERN WORDS...: what `steppe machine` says, and whether it ends with 0.
answers() {
  local code=0
  steppe machine "${@:3}" >"$work/out" 2>&1 || code=$?
  if [ $code = 0 ] && grep -Eq -- "$2" "$work/out"; then ok "$1"; else bad "$1: steppe machine ${*:3} ended with $code, expected \"$2\""; cat "$work/out"; return 1; fi
}
refuses() {
  if steppe machine "${@:3}" >"$work/out" 2>&1; then bad "$1: it was taken"; elif grep -Eq -- "$2" "$work/out"; then ok "$1"; else bad "$1: no \"$2\""; cat "$work/out"; return 1; fi
}
# refuses_with STATUS NAME PATTERN WORDS...: the HTTP status follows the cause, which may have several lines.
refuses_with() {
  refuses "${@:2}" || return
  grep -qF "(HTTP $1)" "$work/out" || { bad "$2: the status is not $1"; cat "$work/out"; return 1; }
}
# slots_are NAME "FILE:STATE ...": in the loader's order.
slots_are() {
  local got
  got=$(steppe machine slots -json | jq -r '[.Slots[] | select(.State != "foreign") | .File + ":" + .State] | join(" ")')
  [ "$got" = "$2" ] && ok "$1" || { bad "$1: the slots are \"$got\", not \"$2\""; return 1; }
}
