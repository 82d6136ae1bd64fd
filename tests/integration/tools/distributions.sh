#!/usr/bin/env bash
# (long) (host) (online) What tools/package makes, on distributions: the archive runs jobs, the package lives beside another one's `nomad`.
#
# Debian 12 and 11 are fetched. Others are taken from STEPPE_DISTRIBUTIONS, a folder with a root file system each, unpacked (NAME/) or as
# its makers publish it (NAME.tar.gz, .tar.xz): Ubuntu's "base", Alpine's "minirootfs", Rocky's "Container-Minimal".
set -uo pipefail
. "$(dirname "$0")/../lib/verdict.sh"
repo=$(cd "$(dirname "$0")/../../.." && pwd)
cd "$repo" || exit 1
work=$(mktemp -d /tmp/steppe-distributions-XXXXXX)
on_exit 'rm -rf "$work"'
roots=$repo/build/test/roots
version=$(sed -n 's/^project(steppe VERSION \([0-9.]*\).*/\1/p' CMakeLists.txt)
archive=$repo/build/steppe_${version}_linux_amd64.tar.gz package=$repo/build/steppe_${version}_amd64.deb

if tools/package/package >"$work/log" 2>&1; then ok "tools/package/package"; else bad "tools/package/package"; tail -n 40 "$work/log"; exit 1; fi
if ! command -v lintian >/dev/null; then echo "SKIPPED the package's lint: no lintian in PATH"
elif lintian --fail-on error build/steppe_*_amd64.deb; then ok "lintian finds no error"
else bad "lintian finds no error"; fi
(cd build && sha256sum --quiet -c "steppe_${version}_SHA256SUMS") && ok "the checksums are right" || bad "the checksums are right"

mkdir -p "$roots"
for suite in bookworm bullseye; do
  [ -e "$roots/$suite" ] && continue
  mmdebstrap --variant=minbase --include=ca-certificates "$suite" "$roots/$suite.part" "deb $(tools/sdk/sdk mirror) $suite main" >"$work/log" 2>&1 &&
    mv "$roots/$suite.part" "$roots/$suite" || { bad "a root of Debian $suite"; tail "$work/log"; }
done
for file in "${STEPPE_DISTRIBUTIONS:-/nowhere}"/*.tar*; do
  [ -e "$file" ] || continue
  mkdir -p "$work/unpacked/$(basename "${file%.tar*}")" && tar -C "$_" -xf "$file" || bad "unpack $file"
done

# A package like HashiCorp's: the command as a file of its own, and its unit.
mkdir -p "$work/nomad"/{DEBIAN,usr/bin,lib/systemd/system}
printf 'Package: nomad\nVersion: 2.0.6-1\nArchitecture: amd64\nMaintainer: nobody <nobody@example.com>\nDescription: another command of that name\n' >"$work/nomad/DEBIAN/control"
printf '#!/bin/sh\necho the other nomad\n' >"$work/nomad/usr/bin/nomad"; chmod 755 "$work/nomad/usr/bin/nomad"
echo '[Service]' >"$work/nomad/lib/systemd/system/nomad.service"
dpkg-deb --root-owner-group -Zxz -b "$work/nomad" "$work/nomad.deb" >/dev/null || bad "a package named nomad"

cat >"$work/hello.hcl" <<'HCL'
job "hello" {
  type = "batch"
  group "raw" {
    task "say" {
      driver = "raw_exec"
      config {
        command = "/bin/sh"
        args    = ["-c", ". /etc/os-release; echo raw_exec on $PRETTY_NAME"]
      }
    }
  }
  group "exec" {
    task "say" {
      driver = "exec"
      config {
        command = "/bin/sh"
        args    = ["-c", ". /etc/os-release; echo exec as process $$ on $PRETTY_NAME"]
      }
    }
  }
}
HCL
cat >"$work/archive.sh" <<'IN'
in_root() { env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin chroot root "$@"; }
tar -C root/opt -xzf "$archive" && cp hello.hcl root/ || exit 1
steppe=$(echo root/opt/steppe_*/bin/steppe); steppe=${steppe#root}
# Its root is a mount's, as it is on a machine.
cp "$busybox" root/busybox; mkdir -p root/.old
env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin unshare --mount sh -c 'cd root && pivot_root . .old && exec /busybox sh -c "/busybox umount -l /.old; exec $0 agent -dev"' "$steppe" >agent.log 2>&1 & agent=$!
for _ in $(seq 600); do in_root "$steppe" node status 2>/dev/null | grep -q ready && break; kill -0 $agent || break; sleep 0.1; done
in_root "$steppe" job run /hello.hcl
for _ in $(seq 150); do [ "$(in_root "$steppe" job status hello 2>/dev/null | grep -c ' complete ')" = 2 ] && break; sleep 0.2; done
in_root "$steppe" job status hello
for group in raw exec; do in_root "$steppe" alloc logs -job -group "$group" hello; done
kill $agent; wait $agent; echo "agent ended: $?"
cat agent.log
IN
cat >"$work/package.sh" <<'IN'
in_root() { env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin DEBIAN_FRONTEND=noninteractive chroot root "$@"; }
cp "$package" root/steppe.deb; cp nomad.deb root/
which() { printf '%s: %s\n' "$1" "$(in_root nomad version 2>&1 | head -n 1)"; }
in_root dpkg -i /steppe.deb; which "steppe alone"
in_root dpkg -i /nomad.deb; which "nomad after it"
in_root dpkg -r nomad; which "nomad gone again"
in_root dpkg -i /nomad.deb; in_root dpkg -r steppe; which "steppe gone"
in_root dpkg -i /steppe.deb; which "steppe after nomad"
in_root dpkg -r nomad; which "nomad gone once more"
in_root dpkg -P steppe; in_root sh -c 'ls /usr/bin/nomad /usr/bin/steppe /etc/steppe.d /etc/alternatives/nomad' 2>&1 | grep -c 'No such file' | sed 's/^/gone: /'
IN

# $1: a script, run beside `root`, a distribution's that it may change; its own processes and its own loopback.
inside() {
  archive=$archive package=$package busybox=$(tools/sdk/sdk path)/usr/bin/busybox unshare --mount --pid --net --fork bash -c '
    set -e
    cd "$1"; mkdir -p root layers; mount --make-rprivate /; mount -t tmpfs tmpfs layers; mkdir layers/upper layers/work
    mount -t overlay -o "lowerdir=$2,upperdir=layers/upper,workdir=layers/work" overlay root
    mkdir -p root/{proc,dev,sys,tmp,opt}; mount -t proc proc root/proc; mount --rbind /dev root/dev; mount --rbind /sys root/sys
    ip link set lo up; set +e; . "./$3"' inside "$work" "$1" "$2" >"$work/said" 2>&1
}
said() { if grep -Eq -- "$2" "$work/said"; then ok "$name: $1"; else bad "$name: $1: no \"$2\""; wrong=1; fi; }
for root in "$roots"/bookworm "$roots"/bullseye "$work"/unpacked/* "${STEPPE_DISTRIBUTIONS:-/nowhere}"/*/; do
  [ -d "$root" ] || continue
  name=$(basename "$root") wrong=0
  inside "$root" archive.sh
  grep -aE '^(raw_exec|exec as process)' "$work/said" | sed 's/^/        /'
  said "a raw_exec job" '^raw_exec on '
  said "an exec job" '^exec as process [0-9]+ on '
  said "the agent ends in order" '^agent ended: 0'
  [ $wrong = 0 ] || cat "$work/said"
  [ -x "$root/usr/bin/dpkg" ] || continue
  wrong=0
  inside "$root" package.sh
  said "the package's nomad is ours" '^steppe alone: Nomad v'
  said "another package's nomad takes its place" '^nomad after it: the other nomad'
  said "and gives it back" '^nomad gone again: Nomad v'
  said "removing ours leaves the other" '^steppe gone: the other nomad'
  said "installing ours, too" '^steppe after nomad: the other nomad'
  said "until that goes" '^nomad gone once more: Nomad v'
  said "purged, nothing is left" '^gone: 4'
  [ $wrong = 0 ] || cat "$work/said"
done

# Machines in QEMU, with all in memory. $1: kernel; $machine/root: what they hold, of which /check runs and prints.
machine=$repo/build/test/machine
begin_machine() { rm -rf "$machine"; mkdir -p "$machine"; }
boot() {
  cp "$1" "$machine/vmlinuz"; cp "$work/hello.hcl" "$machine/root/"; cp "$(tools/sdk/sdk path)/usr/bin/busybox" "$machine/root/busybox"
  cat >"$machine/root/init" <<'IN'
#!/busybox sh
# A root that can be left, as tasks leave it: the kernel's first one cannot.
/busybox mkdir /new && /busybox mount -t tmpfs -o size=1500m tmpfs /new && cd / || exit 1
for name in *; do case $name in new | dev | proc | sys) ;; *) /busybox cp -a "$name" /new/ ;; esac; done
/busybox mkdir -p /new/dev /new/proc /new/sys /new/run /new/tmp; /busybox mount -t devtmpfs dev /new/dev
exec /busybox switch_root /new /sbin/init
IN
  chmod 755 "$machine/root/init" "$machine/root/check"
  tools/sdk/sdk run sh -c 'cd build/test/machine && (cd root && find . -path ./proc -prune -o -print | cpio -o -H newc --quiet) | gzip -1 >initrd &&
    exec timeout 600 /src/tests/vm/qemu -m 3500 -nodefaults -no-reboot -display none -serial stdio -kernel vmlinuz -initrd initrd -append "console=ttyS0 quiet panic=-1 systemd.show_status=0"' </dev/null 2>&1 | tr -d '\r' >"$work/said"
  rm -rf "$machine"
}

# The oldest kernel that it is for: Debian 11's, and busybox around it.
name="Linux 5.10" wrong=0
if [ ! -e "$roots/vmlinuz" ]; then
  cat >"$roots/bullseye/tmp/fetch" <<'IN'
cd /tmp && apt-get -qq update && name=$(apt-cache depends linux-image-cloud-amd64 | sed -n 's/.*Depends: \(linux-image-5[^ ]*\).*/\1/p' | head -n 1) &&
  apt-get -qq -o APT::Sandbox::User=root download "$name" && dpkg-deb --fsys-tarfile "$name"*.deb | tar -x --wildcards './boot/vmlinuz*'
IN
  chroot "$roots/bullseye" sh /tmp/fetch >"$work/log" 2>&1 && mv "$roots"/bullseye/tmp/boot/vmlinuz* "$roots/vmlinuz" || { bad "a kernel of Debian 11"; tail "$work/log"; }
  rm -rf "$roots"/bullseye/tmp/* "$roots"/bullseye/var/lib/apt/lists/*
fi
begin_machine; mkdir -p "$machine"/root/{bin,sbin,etc,opt}
ln -s /check "$machine/root/sbin/init"
tar -C "$machine/root/opt" -xzf "$archive" && mv "$machine"/root/opt/steppe_* "$machine/root/opt/steppe"
echo 'PRETTY_NAME=busybox' >"$machine/root/etc/os-release"
cat >"$machine/root/check" <<'IN'
#!/busybox sh
/busybox cp /busybox /bin/ && /bin/busybox --install -s /bin  # where tasks see it
mount -t proc proc /proc; mount -t sysfs sys /sys; mount -t cgroup2 cgroup2 /sys/fs/cgroup; ln -s /proc/self/fd /dev/fd
ip link set lo up; echo "kernel $(uname -r)"
steppe=/opt/steppe/bin/steppe
$steppe agent -dev >/agent.log 2>&1 & agent=$!
for _ in $(seq 300); do $steppe node status 2>/dev/null | grep -q ready && break; kill -0 $agent || break; sleep 0.2; done
$steppe job run /hello.hcl
for _ in $(seq 150); do [ "$($steppe job status hello 2>/dev/null | grep -c ' complete ')" = 2 ] && break; sleep 0.2; done
for group in raw exec; do $steppe alloc logs -job -group $group hello; done
cat /agent.log
poweroff -f
IN
boot "$roots/vmlinuz"
said "it is that kernel" '^kernel 5\.10\.'
said "a raw_exec job" '^raw_exec on busybox'
said "an exec job" '^exec as process [0-9]+ on busybox'
[ $wrong = 0 ] || cat "$work/said"

# The package's service, under the systemd of Debian 12.
name="Debian 12 with systemd" wrong=0
begin_machine; cp -a "$roots/bookworm" "$machine/root"; cp "$package" "$machine/root/steppe.deb"
mount --bind /proc "$machine/root/proc"
chroot "$machine/root" sh -c 'apt-get -qq update && DEBIAN_FRONTEND=noninteractive apt-get -qq install -y --no-install-recommends systemd-sysv iproute2 /steppe.deb &&
  systemctl enable steppe; rm -rf /steppe.deb /var/cache/apt /var/lib/apt/lists /usr/share/doc /usr/share/locale' >"$work/log" 2>&1
umount "$machine/root/proc"
printf '[Unit]\nAfter=steppe.service\n[Service]\nExecStart=/check\n' >"$machine/root/etc/systemd/system/check.service"
ln -s ../check.service "$machine/root/etc/systemd/system/multi-user.target.wants/check.service"
printf 'plugin "raw_exec" {\n  config {\n    enabled = true\n  }\n}\n' >"$machine/root/etc/steppe.d/raw_exec.hcl"
cat >"$machine/root/check" <<'IN'
#!/bin/sh
exec >/dev/ttyS0 2>&1
echo "steppe.service is $(systemctl is-active steppe)"
for _ in $(seq 300); do nomad node status 2>/dev/null | grep -q ready && break; sleep 0.2; done
nomad job run /hello.hcl
for _ in $(seq 150); do [ "$(nomad job status hello 2>/dev/null | grep -c ' complete ')" = 2 ] && break; sleep 0.2; done
for group in raw exec; do nomad alloc logs -job -group $group hello; done
nomad node status -self -verbose | grep 'without limits'
systemctl stop steppe; echo "stopped: $(systemctl show -P Result steppe)"
journalctl -u steppe --no-pager
systemctl poweroff
IN
boot "$(ls "$(tools/sdk/sdk path)"/boot/vmlinuz* | head -n 1)"
said "the service is ready when systemd says so" '^steppe.service is active'
said "a raw_exec job" '^raw_exec on Debian GNU/Linux 12'
said "an exec job" '^exec as process [0-9]+ on Debian GNU/Linux 12'
said "it stops in order" '^stopped: success'
if grep -q 'without limits' "$work/said"; then bad "$name: tasks have their limits"; wrong=1; else ok "$name: tasks have their limits"; fi
[ $wrong = 0 ] || { tail "$work/log"; cat "$work/said"; }
end_test
