#!/usr/bin/env bash
# (long) Power cuts: a machine stages an image, tries it, blesses it, goes back to the first; every write is recorded, and no state that a cut could leave is without an image that boots.
# STEPPE_SEED draws the states. What the machine wrote differs from run to run: a failed run keeps it, and says how to repeat itself from it (STEPPE_POWER_RECORD).
. "$(dirname "$0")/../lib/image_guest.sh"
states=${STEPPE_POWER_STATES:-2000} boots=${STEPPE_POWER_BOOTS:-20} seed=${STEPPE_SEED:-$RANDOM}
record=${STEPPE_POWER_RECORD:-$work/record}
for file in power-states steppe-power-probe steppe-node steppe-init steppe-image; do [ -x "$bin/$file" ] || { bad "$bin/$file is not built"; exit 1; }; done
printf 'seed %s, %s states, %s of them booted\n' "$seed" "$states" "$boots"
keep_record() {
  [ "$failures" = 0 ] || [ "$record" != "$work/record" ] || [ ! -e "$record/whole" ] && return
  local kept=${bin%/*/*}/test/power-cuts
  rm -rf "$kept"; mkdir -p "${kept%/*}"; cp -r --sparse=always "$record" "$kept"
  printf 'to repeat: STEPPE_POWER_RECORD=%s STEPPE_SEED=%s STEPPE_POWER_STATES=%s STEPPE_POWER_BOOTS=%s %s\n' "$kept" "$seed" "$states" "$boots" "$0"
}
on_exit 'end_guest; keep_record; rm -rf "$work"'

# image VERSION: signed, with the probe in the agent's place.
image() {
  local library libraries=
  for library in $(ldd "$bin/steppe-node" | sed -n 's|.* => /lib\(/[^ ]*\).*|/usr/lib\1|p'); do libraries+="  file \"$library\" { source = \"$library\" }"$'\n'; done
  cat >"$work/$1.hcl" <<HCL
image { version = "$1" }
kernel {
  directory = "/"
  classes   = ["virtio", "fs"]
  initrd    = ["loop", "squashfs", "overlay"]
  arguments = ["console=ttyS0", "quiet", "panic=-1", "no_timer_check", "cryptomgr.notests"]
}
boot {
  init  = "$bin/steppe-init"
  strip = true
}
root {
  file "/usr/bin/steppe" {
    source = "$bin/steppe-power-probe"
    mode   = "0755"
    strip  = true
  }
  file "/usr/bin/slots-node" {
    source = "$bin/steppe-node"
    mode   = "0755"
    strip  = true
  }
$libraries
  file "/usr/lib64/ld-linux-x86-64.so.2" {
    source = "/usr/lib64/ld-linux-x86-64.so.2"
    mode   = "0755"
  }
  link "/lib" { target = "usr/lib" }
  link "/lib64" { target = "usr/lib64" }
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
sign {
  key         = "$work/key.key"
  certificate = "$work/key.crt"
}
HCL
  "$bin/steppe-image" build "$work/$1.hcl" -o "$work/$1" ${2:-} ${3:-} >"$work/out" 2>&1 || { bad "image $1"; cat "$work/out"; exit 1; }
  cp "$work/$1/steppe-$1-amd64.efi" "$record/$1.efi"
}

# machine DISK LOG TASK: runs until it powers off, through restarts; its requests go to LOG.
machine() {
  : >"$2"; : >"$work/console"
  timeout -k 5 "${STEPPE_VM_DEADLINE:-900}" /src/tests/vm/qemu -machine q35 -smp 1 -m 512 -nodefaults -display none -serial "file:$work/console" \
    -drive if=pflash,format=raw,readonly=on,file=/usr/share/OVMF/OVMF_CODE_4M.fd -drive "if=pflash,format=raw,file=$work/vars" -device virtio-rng-pci \
    -blockdev "driver=file,filename=$1,node-name=disk-file" -blockdev driver=raw,file=disk-file,node-name=disk \
    -blockdev "driver=file,filename=$2,node-name=log-file" -blockdev driver=raw,file=log-file,node-name=log \
    -blockdev driver=blklogwrites,file=disk,log=log,node-name=recorded -device virtio-blk-pci,drive=recorded,bootindex=0 \
    -drive "if=none,id=task,format=raw,readonly=on,file=$3" -device virtio-blk-pci,drive=task </dev/null >"$work/qemu.out" 2>&1
}
console() { tr -d '\r' <"$work/console"; }
# said NAME PATTERN
said() { if console | grep -Eaq -- "$2"; then ok "$1"; else bad "$1: no \"$2\" on the console"; console | tail -c 3000; tail -n 3 "$work/qemu.out"; exit 1; fi; }

# The life that is recorded: $record/beforeN is the disk, logN what was written to it from then on.
record_life() {
  "$bin/steppe-image" keygen "$work/key" -name power >/dev/null || bad "a key"
  mkdir -p "$record"
  image 0.0.1 -disk 192MiB
  image 0.0.2
  local disk=$work/disk one=$record/0.0.1.efi two=$record/0.0.2.efi
  cp /usr/share/OVMF/OVMF_VARS_4M.fd "$work/vars"
  cp --sparse=always "$work/0.0.1/steppe-0.0.1-amd64.raw" "$disk"
  mcopy -i "$disk@@1048576" ::/EFI/BOOT/BOOTX64.EFI "$record/loader" || bad "the loader"
  { printf 'stage %d\n' "$(stat -c %s "$two")"; } >"$work/stage"
  truncate -s 512 "$work/stage"; cat "$two" >>"$work/stage"; truncate -s %512 "$work/stage"
  printf 'revert\n' >"$work/revert"; truncate -s 512 "$work/revert"
  cp --sparse=always "$disk" "$record/before1"
  machine "$disk" "$record/log1" "$work/stage"
  said "the new image is staged" '^VM info stage done by 0\.0\.1'
  said "tried and blessed" '^VM info blessed 0\.0\.2'
  cp --sparse=always "$disk" "$record/before2"
  machine "$disk" "$record/log2" "$work/revert"
  said "and turned back from" '^VM info revert done by 0\.0\.2'
  said "to the first, tried anew and blessed" '^VM info blessed 0\.0\.1'
  [ "$failures" = 0 ] || exit 1
  touch "$record/whole"
}
[ -e "$record/whole" ] || record_life

# judge PART OUT MORE...: every state of it.
judge() {
  local part=$1 out=$2 good=(--good 0.0.1); shift 2
  [ "$part" = 2 ] && good+=(--good 0.0.2)
  "$bin/power-states" --disk "$record/before$part" --log "$record/log$part" --loader "$record/loader" --image "0.0.1=$record/0.0.1.efi" --image "0.0.2=$record/0.0.2.efi" "${good[@]}" \
    --seed "$seed" --states "$states" --samples "$boots" "$@" >"$out" 2>&1
}
parts=("" "stage, try, bless" "revert, try, bless")
judge 2 "$work/states2" & second=$!
for part in 1 2; do
  if [ $part = 1 ]; then judge 1 "$work/states1"; else wait $second; fi && ok "${parts[part]}: $(sed -n 's/^states //p' "$work/states$part")" || bad "states of ${parts[part]}"
  grep -v '^sample' "$work/states$part"
done
# The mutant: a disk that says it flushed and did not. (Going back writes names alone, all in two sectors, and holds on such a disk, too.)
if judge 1 "$work/forgetful" --states 400 --never-flushed; then bad "a disk that forgets flushes was not noticed"; else ok "a disk that forgets flushes is noticed: $(sed -n 's/^bad state[^:]*:[^:]*: //p' "$work/forgetful" | head -n 1)"; fi

# What a machine does before it looks at its disk is always the same: it is done once, and every boot goes on from there.
# shellcheck disable=SC2054 # the commas are QEMU's
words=(-machine q35 -smp 1 -m 384 -nodefaults -display none -no-reboot -device virtio-rng-pci -drive if=pflash,format=raw,readonly=on,file=/usr/share/OVMF/OVMF_CODE_4M.fd -device virtio-blk-pci,drive=disk,bootindex=0)
cp /usr/share/OVMF/OVMF_VARS_4M.fd "$work/firmware.vars"
/src/tests/vm/qemu "${words[@]}" -serial null -drive "if=pflash,format=raw,file=$work/firmware.vars" -drive "if=none,id=disk,format=raw,snapshot=on,throttling.iops-total=1,file=$record/before1" \
  -qmp "unix:$work/qmp,server=on" </dev/null >"$work/qemu.out" 2>&1 & guest_pid=$!
until [ -S "$work/qmp" ] || [ ! -d "/proc/$guest_pid" ]; do sleep 0.1; done
python3 "$(dirname "$0")/../programs/firmware_state.py" "$work/qmp" "$work/firmware" || { bad "the firmware's state"; cat "$work/qemu.out"; exit 1; }
wait "$guest_pid"; guest_pid=

# boot_state PART CUT VERSION: under the firmware, from the disk as the cut left it; the image that the judge named must start first, and repair what is left.
boot_state() {
  local disk=$work/state-$1-$2 console=$work/console-$1-$2
  "$bin/power-states" --disk "$record/before$1" --log "$record/log$1" --rebuild "$2" --out "$disk" || return 1
  cp "$work/firmware.vars" "$disk.vars"
  timeout -k 5 "${STEPPE_VM_DEADLINE:-900}" /src/tests/vm/qemu "${words[@]}" -serial "file:$console" -drive "if=pflash,format=raw,file=$disk.vars" -drive "if=none,id=disk,format=raw,file=$disk" \
    -incoming "file:$work/firmware" </dev/null >"$disk.out" 2>&1
  rm -f "$disk" "$disk.vars"
  tr -d '\r' <"$console" | grep -aqx "VM info running $3" && grep -aq '^VM ok an image to fall back to' "$console" && ! grep -aq '^VM bad' "$console"
}
booted=0 wrong=0
note_end() {
  if wait "$1"; then booted=$((booted + 1)); else wrong=$((wrong + 1)); printf 'state %s did not boot into a repaired machine; its console follows\n' "$2"; tr -d '\r' <"$work/console-${2%% *}" | tail -c 1500; fi
  [ $(((booted + wrong) % 20)) != 0 ] || printf '%s of %s states booted\n' "$booted" "$boots"
}
previous='' previous_name=
while read -r part cut version; do
  boot_state "$part" "$cut" "$version" & current=$!
  [ -n "$previous" ] && note_end "$previous" "$previous_name"
  previous=$current previous_name="$part-$cut ($version)"
done < <({ sed -n 's/^sample /2 /p' "$work/states2" | head -n $((boots / 2)); sed -n 's/^sample /1 /p' "$work/states1"; } | head -n "$boots")  # going back has fewer states than half of them
[ -n "$previous" ] && note_end "$previous" "$previous_name"
[ "$wrong" = 0 ] && [ "$booted" = "$boots" ] && ok "states booted: $booted" || bad "states booted: $booted of $boots, wrong: $wrong"
end_test
