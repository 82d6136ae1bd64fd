#!/usr/bin/env bash
# (long) The Pi 5's kernel boots on QEMU's generic arm64 board, and a task writes to an NTFS disk through its driver.
. "$(dirname "$0")/../lib/image_guest.sh"
. "$(dirname "$0")/../lib/product.sh"
tools=/cache/stand-ins/ntfs
/src/tools/stand_ins/debian.py $tools ntfs-3g && /src/tests/integration/online /src/tools/sdk/arm64 build || exit 1
tool() { LD_LIBRARY_PATH=$tools/usr/lib/x86_64-linux-gnu "$tools/usr/$1" "${@:2}"; }

product pi5 /src/image/steppe.hcl -var arch=arm64 -var filesystems=true -var bin=/src/build/arm64/bin -disk 1GiB

cat >"$work/machine.hcl" <<'HCL'
version = 1
agent {
  bind_addr = "0.0.0.0"
  server {
    enabled          = true
    bootstrap_expect = 1
  }
  client {
    mount "photos" { label = "photos" }
  }
}
HCL
cat >"$work/write.hcl" <<'HCL'
job "write" {
  type = "batch"
  group "write" {
    volume "photos" {
      type   = "host"
      source = "photos"
    }
    task "write" {
      driver = "exec"
      volume_mount {
        volume      = "photos"
        destination = "/photos"
      }
      config {
        command = "/bin/sh"
        args    = ["-c", "echo precious >/photos/note && echo written"]
      }
    }
  }
}
HCL
default=$images/pi5/steppe-0.1.0-arm64 new_disk "$work/disk" "$work/machine.hcl"
truncate -s 64M "$work/ntfs"
tool sbin/mkntfs -FQq -L photos "$work/ntfs" || exit 1

arm64=$(/src/tools/sdk/arm64 path)
"$arm64/usr/bin/qemu-system-aarch64" -machine virt -accel tcg -cpu cortex-a76 -smp 1 -m 1536 -nodefaults -display none \
  -bios "$arm64/usr/share/qemu-efi-aarch64/QEMU_EFI.fd" -serial "file:$console" -device virtio-rng-pci \
  -drive "if=virtio,format=raw,file=$work/disk" -drive "if=virtio,format=raw,file=$work/ntfs" \
  -netdev "user,id=net,restrict=on,hostfwd=tcp:127.0.0.1:$api_port-:4646" -device virtio-net-pci,netdev=net,romfile= \
  </dev/null >"$work/qemu.out" 2>&1 &
guest_pid=$!

seen "the machine is ready" 1 '^steppe: ready$' || exit 1
eventually "a job asks for the disk" 'valuation' steppe job run -detach "$work/write.hcl" || exit 1
eventually "its task writes a file" '^written' steppe alloc logs -job write || exit 1
power_off "the machine powers off"
[ "$(tool bin/ntfscat "$work/ntfs" note)" = precious ] && ok "another driver reads it" || bad "another driver reads it"
end_test
