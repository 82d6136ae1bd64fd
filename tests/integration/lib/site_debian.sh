# Sourced by lib/manual.sh: the hosts of lib/site.sh boot Debian 12 with its systemd, from a copy of $DEBIAN_ROOT.
#
# The user `reader` installs the package as Getting started says, and types each example in a login shell, without the
# administrator's variables. The reader owns $work. Root's home is $work/HOST. A host that has lost power stays off.
# shellcheck disable=SC2034,SC2154 # variables are shared with lib/site.sh and lib/manual.sh
[ -n "$site_cgroup" ] || use_cgroups
config_directory=/etc/steppe.d
service_of_s1=()
sed -i '/^sudo()/d; /^steppe()/,$d' reader.sh
must cp /src/build/steppe_*_amd64.{deb,tar.gz} .
chown 1000:1000 "$work"

as_reader() (
  mkdir -p "$site_cgroup/$1/login"
  echo 0 >"$site_cgroup/$1/login/cgroup.procs"
  on "$1" --cgroup timeout 600 runuser --login reader \
    --whitelist-environment token,NOMAD_ALLOC_DIR,AWS_ACCESS_KEY_ID,AWS_SECRET_ACCESS_KEY \
    --command "cd $work; . ./reader.sh; $2"
)
reader_installs() { must as_reader "$1" "sudo apt install ${*:2}"; }
enroll() { must as_reader "$1" "sudo steppe cluster ${*:2}"; }

make_disk() { must mkfs.ext4 -qF -E lazy_itable_init,lazy_journal_init -d "$DEBIAN_ROOT" "$1" "${disk_size:-8G}"; }

# The reader answers every question of sudo and apt. The links in $work lead to the package's copy of the manual.
add_reader() {
  must on "$1" sh -ec "useradd --create-home --uid 1000 --groups sudo --shell /bin/bash reader
    echo 'Defaults:reader !authenticate' >/etc/sudoers.d/reader
    echo 'APT::Get::Assume-Yes true;' >/etc/apt/apt.conf.d/yes
    ln -s /usr/share/doc/steppe /src"
}

boot_host() {
  local home=$work/$1 parent
  mkdir "$site_cgroup/$1"
  cat /proc/sys/kernel/random/uuid >"$home/boot_id"
  (
    echo 0 >"$site_cgroup/$1/cgroup.procs"
    exec unshare --net --mount --pid --uts --ipc --cgroup --fork /src/tests/integration/programs/boot_debian "$work" "$1"
  ) </dev/null &
  parent=$!
  disown
  await test -e "$home/up"
  host_init[$1]=$(pgrep -P $parent)
  echo $parent >"$site_cgroup/cgroup.procs" # systemd takes every process in its tree for its own.

  ip link add "to-$1" master lan up type veth peer name eth0 address "02:00:00:00:00:${1/s/a}" netns "${host_init[$1]}"
  on "$1" ip link set eth0 up
  set_address "$1" "${address[$1]}"
  await on "$1" systemctl is-active multi-user.target
  on "$1" setsid -f journalctl --follow --output cat --unit steppe >>"$home/agent.log" 2>&1 </dev/null

  add_reader "$1"
  host=$1 example getting-started 'apt install' 'Setting up steppe'
  must on "$1" cp "${site_settings:-$home/config/site.hcl}" /etc/steppe.d/
  program[$1]=steppe
}

power_off() {
  local host
  for host; do
    ip link del "to-$host"
    kill -KILL "${host_init[$host]}"
    await_exit "${host_init[$host]}"
    rm "$work/$host/disk"
  done
}
