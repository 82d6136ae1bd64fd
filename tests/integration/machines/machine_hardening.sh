#!/usr/bin/env bash
# (long) The product's image, booted and read back row by row against its hardening table; and the same with rows that were not applied. An
# extension of it is the root of a job that names it. Its kernel has Debian's defaults for the costly rows, unless the image is strict.
. "$(dirname "$0")/../lib/image_guest.sh"
export STEPPE_ADDR=http://127.0.0.1:$port
steppe() { "$bin/steppe" "$@"; }

# The expected rows about Meltdown are those of the emulated processor.
export STEPPE_VM_ACCEL=tcg

cp image/steppe.lock "$work/steppe.lock"
cat image/steppe.hcl - >"$work/steppe.hcl" <<'HCL'
extension "small" {
  file "/usr/bin/busybox" {
    source = "/usr/bin/busybox"
    mode   = "0755"
  }
  link "/etc/resolv.conf" { target = "../run/resolv.conf.d/resolv.conf" }
}
HCL
cached_image "$work/image" "$work/steppe.hcl" -var "bin=$bin" -var compression=fast -disk 514MiB -netboot >"$work/out" 2>&1 || { bad "the image"; cat "$work/out"; exit 1; }
image=$(ls "$work"/image/*.efi); set_=${image%.efi}
"$bin/steppe-image" inspect -hardening "$image" >"$work/table" || bad "inspect -hardening"
[ "$(grep -c 'enforced' "$work/table")" -gt 200 ] && ok "the table has its rows" || bad "the table has its rows"
arguments=$("$bin/steppe-image" inspect "$image" | sed -n 's/^arguments  *//p')
cat >"$work/machine.hcl" <<'HCL'
version = 1
identity {
  hostname = "node-1"
}
agent {
  bind_addr = "0.0.0.0"
  server {
    enabled          = true
    bootstrap_expect = 1
  }
  plugin "raw_exec" {
    config {
      enabled = true
    }
  }
}
HCL
# The reader runs on the host's side; beside it what a task of exec can and cannot do on such a kernel.
cat >"$work/read.hcl" <<'HCL'
job "read" {
  type = "batch"
  group "g" {
    restart {
      attempts = 0
    }
    # The mutant's machine has no disk: what it keeps is in memory.
    ephemeral_disk {
      size = 10
    }
    task "host" {
      driver = "raw_exec"
      config {
        command = "/usr/bin/steppe-node"
        args    = ["hardening", "-record"]
      }
      logs {
        max_files     = 1
        max_file_size = 1
      }
    }
    task "task" {
      driver = "exec"
      config {
        command = "/bin/sh"
        args    = ["-c", "echo task runs; dmesg 2>&1 | head -1; ip -6 addr show dev eth0; cat /proc/sys/user/max_user_namespaces /etc/resolv.conf"]
      }
      logs {
        max_files     = 1
        max_file_size = 1
      }
    }
  }
}
HCL

cat >"$work/root.hcl" <<'HCL'
job "root" {
  type = "batch"
  constraint {
    attribute = "${attr.driver.exec.task_root.small}"
    operator  = "is_set"
  }
  group "g" {
    task "t" {
      driver = "exec"
      config {
        command   = "/usr/bin/busybox"
        args      = ["sh", "-c", "/usr/bin/busybox ls /usr/bin; /usr/bin/busybox cat /etc/resolv.conf"]
        task_root = "small"
      }
    }
  }
}
HCL

# boot NAME LOG QEMU-WORDS...: until the agent takes jobs.
boot() {
  guest "$2" "${@:3}" -fw_cfg "name=opt/steppe/config,file=$work/machine.hcl" \
    -device i6300esb -netdev "user,id=net,hostfwd=tcp:127.0.0.1:$port-:4646" -device virtio-net-pci,netdev=net,romfile=
  until_line "$1: the machine is ready" "$2" '^steppe: ready$' || return 1
  for _ in $(seq 300); do steppe node status 2>/dev/null | grep -q ready && return 0; sleep 1; done
  bad "$1: the agent takes no jobs"; return 1
}
# read_back: what the two tasks wrote, in $work/{host,host.err,task}
read_back() {
  local alloc=- status=
  steppe job run -detach "$work/read.hcl" >"$work/out" 2>&1 || { bad "the job"; cat "$work/out"; return 1; }
  for _ in $(seq 400); do
    read -r alloc status < <(steppe operator api /v1/job/read/allocations 2>/dev/null | jq -r 'if length == 0 then "- -" else .[0] | "\(.ID) \(.ClientStatus)" end')
    case $status in complete | failed) break ;; esac
    sleep 1
  done
  steppe alloc logs -task host "$alloc" >"$work/host" 2>/dev/null
  steppe alloc logs -stderr -task host "$alloc" >"$work/host.err" 2>/dev/null
  steppe alloc logs -task task "$alloc" >"$work/task" 2>/dev/null
}

# kernel_is NAME LINE...: what root sees of the rows in which the levels differ has these lines.
cat >"$work/kernel.hcl" <<'HCL'
job "kernel" {
  type = "batch"
  group "g" {
    ephemeral_disk { size = 10 }
    task "t" {
      driver = "raw_exec"
      user   = "root"
      config {
        command = "/bin/sh"
        args = ["-c", <<-SH
          echo iommu $(cat /sys/kernel/iommu_groups/*/type | sort -u)
          echo pti $(grep -cw pti /proc/cpuinfo), meltdown $(cat /sys/devices/system/cpu/vulnerabilities/meltdown)
          busybox dmesg | grep -o 'heap free:[a-z]*'
          echo warn_limit $(cat /proc/sys/kernel/warn_limit)
          echo lockdown $(grep -o '\[.*\]' /sys/kernel/security/lockdown)
          if grep -q sched_switch /sys/kernel/tracing/available_events; then echo tracing works; else echo tracing is refused; fi
        SH
        ]
      }
      logs {
        max_files     = 1
        max_file_size = 1
      }
    }
  }
}
HCL
kernel_is() {
  local want
  steppe job run -detach "$work/kernel.hcl" >"$work/out" 2>&1 || cat "$work/out"
  for _ in $(seq 240); do steppe alloc logs -job kernel >"$work/kernel" 2>&1; grep -q '^tracing' "$work/kernel" && break; sleep 1; done
  for want in "${@:2}"; do grep -Fxq "$want" "$work/kernel" && ok "$1: $want" || { bad "$1: $want"; cat "$work/kernel"; }; done
}

# From a disk under UEFI firmware, so that there is all that the table has rows for.
cp --sparse=always "$set_.raw" "$work/disk"
truncate -s 3G "$work/disk"
cp /usr/share/OVMF/OVMF_VARS_4M.fd "$work/vars"
mapfile -t words < <(firmware "$work/vars" "$work/disk")
boot "as built" "$work/good.log" -device intel-iommu "${words[@]}" && read_back
kernel_is standard 'iommu DMA-FQ' 'pti 0, meltdown Not affected' 'heap free:off' 'warn_limit 0' 'lockdown [integrity]' 'tracing works'
for place in /efi /sys/firmware/efi/efivars /state /data; do
  steppe machine mounts -json | jq -e --arg place "$place" 'any(.. | objects; .Target? == $place)' >/dev/null && ok "it has $place" || bad "it has $place"
done
cmp "$work/table" "$work/host" && ok "the machine's table is the image's, byte for byte" || { bad "the machine's table is the image's"; cat "$work/host.err"; diff "$work/table" "$work/host" | head -20; }
grep -aq '^steppe: setting ' <(tr -d '\r' <"$work/good.log") && bad "a setting was refused" || ok "the kernel took every setting"
for want in '^task runs$' 'inet6 fec0::' '^0$' '^nameserver '; do grep -Eq "$want" "$work/task" && ok "a task: $want" || { bad "a task: $want"; cat "$work/task"; }; done

steppe job run "$work/root.hcl" >"$work/out" 2>&1
for _ in $(seq 240); do steppe alloc logs -job root >"$work/root.out" 2>/dev/null; grep -q '^nameserver' "$work/root.out" && break; sleep 1; done
[ "$(head -n 1 "$work/root.out")" = busybox ] && grep -q '^nameserver ' "$work/root.out" && ok "a job has an extension as its root" || { bad "a job has an extension as its root"; cat "$work/out" "$work/root.out"; steppe job status root; }

# The mutant: one argument left out, and one setting not in PID 1's file.
python3 - "$set_.initrd" "$work/root.sqfs" <<'PY' || bad "the root of the initrd"
import sys
data = open(sys.argv[1], 'rb').read()
at = data.index(b'hsqs', data.index(b'root.sqfs\0'))
size = int.from_bytes(data[at + 40:at + 48], 'little')
open(sys.argv[2], 'wb').write(data[at:at + size])
PY
unsquashfs -q -no-progress -d "$work/root" "$work/root.sqfs" >/dev/null 2>&1
grep -q '^kernel/sysrq 0$' "$work/root/host/usr/lib/steppe/sysctl" && ok "the settings name kernel/sysrq" || bad "the settings name kernel/sysrq"
sed -i '/^kernel\/sysrq /d' "$work/root/host/usr/lib/steppe/sysctl"
mkdir "$work/over"
mksquashfs "$work/root" "$work/over/root.sqfs" -noappend -quiet -no-progress -all-root -comp zstd -Xcompression-level 1 >/dev/null
{ cat "$set_.initrd"; (cd "$work/over" && echo root.sqfs | cpio --quiet -H newc -R 0:0 -o); } >"$work/mutant.initrd"
boot "mutant" "$work/mutant.log" -machine q35 -kernel "$set_.vmlinuz" -initrd "$work/mutant.initrd" -append "${arguments/ slab_nomerge/} no_timer_check" && read_back
for want in '^sysctl kernel.sysrq: "[1-9][0-9]*", not "0"$' '^argument slab_nomerge: "absent", not ""$'; do
  grep -Eq "$want" "$work/host.err" && ok "the mutant is found: $want" || { bad "the mutant is found: $want"; cat "$work/host.err"; }
done
[ "$(wc -l <"$work/host.err")" = 2 ] && ok "and nothing else" || { bad "and nothing else"; cat "$work/host.err"; }
cmp -s "$work/table" "$work/host" && bad "its table differs" || ok "its table differs"

cached_image "$work/strict" "$work/steppe.hcl" -var "bin=$bin" -var compression=fast -var hardening=strict -netboot >"$work/out" 2>&1 || { bad "the strict image"; cat "$work/out"; exit 1; }
image=$(ls "$work"/strict/*.efi); set_=${image%.efi}
arguments=$("$bin/steppe-image" inspect "$image" | sed -n 's/^arguments  *//p')
boot "strict" "$work/strict.log" -machine q35 -device intel-iommu -kernel "$set_.vmlinuz" -initrd "$set_.initrd" -append "$arguments no_timer_check" && read_back
"$bin/steppe-image" inspect -hardening "$image" | cmp - "$work/host" && ok "the strict machine's table is its image's" || { bad "the strict machine's table is its image's"; cat "$work/host.err"; }
kernel_is strict 'iommu DMA' 'pti 1, meltdown Not affected' 'heap free:on' 'warn_limit 100' 'lockdown [confidentiality]' 'tracing is refused'
end_test
