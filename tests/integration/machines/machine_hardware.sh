#!/usr/bin/env bash
# (long) The product's image on emulated PCs: its drivers and budgets, a BIOS and UEFI, disks and sticks, trials under GRUB, a serial adapter.
. "$(dirname "$0")/../lib/image_guest.sh"
. "$(dirname "$0")/../lib/product.sh"
default_product -var compression=best # The size limits are those of a release.
python3 "$(dirname "$0")/../programs/image_drivers.py" pc "$default.initrd" && ok "common PCs have their drivers" || bad "common PCs have their drivers"

printf 'int main(void) { return 1; }\n' | clang-19 -x c -static -o "$work/useless" -
cat >"$work/panics.hcl" <<HCL
image { version = "0.9.0" }
kernel {
  directory = "/"
  arguments = ["console=ttyS0", "quiet", "panic=-1", "no_timer_check", "cryptomgr.notests"]
}
boot { init = "$work/useless" }
compression { level = 1 }
hardening {
  waive "kernel CONFIG_AMD_IOMMU" { reason = "a kernel for guests" }
  waive "kernel CONFIG_HW_RANDOM_TPM" { reason = "a kernel for guests" }
}
HCL
"$bin/steppe-image" build "$work/panics.hcl" -sign "$key" -o "$work/panics" >"$work/out" 2>&1 || { bad "an image that panics"; cat "$work/out"; exit 1; }

cat >"$work/steppe.hcl" <<'HCL'
version = 1
identity { hostname = "old-pc" }
agent {
  bind_addr = "0.0.0.0"
  plugin "devices" {
    config {
      huge_pages_2m = 2
      device "meter" {
        type    = "serial"
        vendor  = "0403"
        product = "6001"
        serial  = "METER-1"
      }
    }
  }
}
HCL
new_disk "$work/disk" "$work/steppe.hcl"
drive=(-drive "if=none,id=disk,format=raw,file=$work/disk")
stick=("${drive[@]}" -device qemu-xhci -device "usb-storage,drive=disk,removable=on,bootindex=0")
has_state() {
  answers "$1: it has read its steppe.hcl" '^Name *= old-pc' info
  eventually "$1: and kept its state" 'from the first start' steppe var get kept
}

mkfifo "$work/meter".{in,out} "$work/other".{in,out}
pc 256 "${drive[@]}" -device megasas-gen2,romfile= -device scsi-hd,drive=disk,bootindex=0 -device pcnet,romfile=,addr=9 -device qemu-xhci,addr=a \
  -chardev "pipe,id=other,path=$work/other" -device usb-serial,chardev=other,serial=OTHER \
  -chardev "pipe,id=meter,path=$work/meter" -device usb-serial,id=meter,chardev=meter,serial=METER-1
comes_up "a BIOS starts the disk, behind a RAID controller and in 256 MiB"
seen "its state is on that disk" 1 'storage: /state is on /dev/sda2'
seen "the console names a card without a driver" 1 'the image has no driver for the network controller 1022:2000 at 0000:00:09.0'
[ "$(said 'no driver for')" = 1 ] && ok "and no other" || bad "and no other"
answers "the chipset's watchdog is found" 'iTCO_wdt.*initialized' dmesg -n 5000
steppe machine dmesg -n 5000 | grep -q softdog && bad "and softdog is not needed" || ok "and softdog is not needed"
eventually "a variable is written" . steppe var put -force kept "note=from the first start"
eventually "huge pages are reserved" 'memory.hugepages.2m += 2$' steppe node status -self -verbose

steppe job run -detach - >/dev/null <<'HCL'
job "read" {
  task "t" {
    driver = "exec"
    config {
      command = "/bin/sh"
      args    = ["-c", "exec 3</dev/meter; stty raw -echo <&3; echo opened $(ls /dev/ttyUSB* | wc -l); cat <&3; sleep 600"]
    }
    resources {
      memory = 16
      device "host/serial/meter" {}
    }
  }
}
HCL
output() { steppe alloc logs -job read; }
send() { echo "$1" 1<>"$work/meter.in"; output; }
eventually "a task gets one of two serial adapters by its serial number" '^opened 1$' output
eventually "and reads it" 'first reading' send "first reading"
monitor "device_del meter" >/dev/null
eventually "it is pulled" 'meter-METER-1 is unplugged' steppe node status -self
monitor "device_add usb-serial,id=meter,chardev=meter,serial=METER-1" >/dev/null
eventually "and read again when it is plugged in" 'second reading' send "second reading"
steppe job stop -purge -detach read >/dev/null
answers "a report is written" '^Wrote' report "$work/report.txt"
grep -q '1022:2000' "$work/report.txt" && grep -q 'steppe.boot_partition=\[removed\]' "$work/report.txt" && ! grep -q 'SerialNumber: METER' "$work/report.txt" &&
  ok "with the kernel's log, less its secrets" || bad "with the kernel's log, less its secrets"

answers "an image that panics is staged" '^version 0\.9\.0 staged' stage "$work/panics/steppe-0.9.0-amd64.efi"
power_off "the machine powers off" || exit 1
pc 512 "${stick[@]}"
comes_up "a BIOS starts the same disk as a stick"
[ "$(said '\] Kernel panic - not syncing')" = 3 ] && ok "after three tries of that image" || bad "it panicked $(said '\] Kernel panic - not syncing') times"
has_state "BIOS, stick"
refuses_with 403 "what failed is not staged again" 'was tried here and failed' stage "$work/panics/steppe-0.9.0-amd64.efi"

product minimal /src/image/steppe.hcl -var compression=best -var drivers=minimal -var version=0.10.0
answers "the minimal image is staged" '^version 0\.10\.0 staged' stage "$images/minimal/steppe-0.10.0-amd64.efi"
power_off "the machine powers off" || exit 1
truncate -s 4G "$work/own"
own=(-drive "if=none,id=own,format=raw,file=$work/own" -device "virtio-blk-pci,drive=own")
pc 512 "${stick[@]}" "${own[@]}"
seen "GRUB starts it as a trial" 1 '^steppe: this image is on trial$'
seen "and it is blessed" 1 '^steppe: this image is good$' || exit 1
slots_are "beside the one before" "steppe-0.10.0.efi:good steppe-0.1.0.efi:good"
answers "it is installed onto another disk" 'is installed on /dev/vda with its configuration: it can be started from there$' install /dev/vda
power_off "the machine powers off" || exit 1

pc 512 "${uefi[@]}" "${stick[@]}"
comes_up "UEFI firmware starts the stick"
has_state "UEFI, stick"
power_off "the machine powers off" || exit 1
pc 512 "${uefi[@]}" "${drive[@]}" -device ide-hd,drive=disk,bootindex=0
comes_up "and the disk"
has_state "UEFI, disk"

pc 512 "${own[@]}"
comes_up "a BIOS starts the installed disk"
answers "with the image that was installed" '^Image *= 0\.10\.0' info
starts=$(said 'version 0\.1\.0 runs from no slot')
pc 512 -drive "if=none,id=disc,media=cdrom,file=$default.iso" -device ide-cd,drive=disc,bootindex=0
seen "a BIOS starts the disc" $((starts + 1)) 'version 0\.1\.0 runs from no slot'
pc 512 -drive "if=none,id=disk,format=raw,snapshot=on,file=$default.iso" -device qemu-xhci -device usb-storage,drive=disk,removable=on,bootindex=0
seen "also from a stick" $((starts + 2)) 'version 0\.1\.0 runs from no slot'
end_test
