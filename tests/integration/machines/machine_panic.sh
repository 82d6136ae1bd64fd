#!/usr/bin/env bash
# (long) Under a BIOS, a panic's trace survives the reboot: in reserved memory, and in ACPI's error store where there is one.
. "$(dirname "$0")/../lib/image_guest.sh"
. "$(dirname "$0")/../lib/product.sh"
default_product -var compression=best # as in machine_hardware.sh, so that it is built once
printf 'version = 1\nagent {\n  bind_addr = "0.0.0.0"\n  machine_debug = true\n}\n' >"$work/steppe.hcl"
new_disk "$work/disk" "$work/steppe.hcl"
disk=(-drive "if=none,id=disk,format=raw,file=$work/disk" -device "virtio-blk-pci,drive=disk,bootindex=0")

panic() {
  local ends
  ends=$(said 'Rebooting in')
  eventually "$1" "^$2\$" steppe machine debug cat /sys/module/pstore/parameters/backend </dev/null
  timeout 20 env "STEPPE_ADDR=http://127.0.0.1:$api_port" "$bin/steppe" machine debug sh -c 'echo c >/proc/sysrq-trigger' </dev/null >/dev/null 2>&1
  seen "the kernel panics" $((ends + 1)) 'Rebooting in' || exit 1
}
shown='^Last End += kernel panic: sysrq triggered crash, in sysrq_handle_crash < __handle_sysrq'

# With 1 GiB, the reserved memory does not survive the reboot.
pc 4096 "${disk[@]}"
comes_up "a BIOS starts the disk"
# The kernel takes a random place in memory, which now and then is the reserved one.
for _ in 1 2 3; do
  panic "ramoops keeps the trace" ramoops
  comes_up "the machine reboots"
  [ "$(said 'not orderly: kernel panic')" = 0 ] || break
done
eventually "machine info shows it" '^Last End' steppe machine info
answers "with its trace" "$shown" info
power_off "the machine powers off" || exit 1

store=(-object "memory-backend-file,id=erst,mem-path=$work/erst,size=64K,share=on" -device "acpi-erst,memdev=erst")
pc 512 "${disk[@]}" "${store[@]}"
comes_up "it starts with an error store"
panic "which comes before ramoops" erst
pc 512 "${disk[@]}" "${store[@]}"
comes_up "it starts after a power cut"
eventually "machine info shows that trace too" "$shown" steppe machine info
end_test
