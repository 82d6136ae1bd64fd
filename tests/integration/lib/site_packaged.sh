# Sourced in place of lib/site.sh: its hosts as the Debian package leaves them, for commands that use the default paths.
#
# A host's changes to /etc are in $work/HOST/etc, and its /var/lib is $work/HOST/lib. The administrator is root on s1.
# shellcheck disable=SC2034,SC2154 # variables are shared with lib/site.sh
disk_type=folder images=none config_directory=/etc/steppe.d
. /src/tests/integration/lib/site.sh
PATH=$bin:$PATH

add_packaged_hosts() {
  local host
  for host; do
    add_host "$host"
    mkdir -p "$work/$host"/{etc/steppe.d,overlay}
    cp /src/tools/package/steppe.hcl "$work/$host/etc/steppe.d/"
    must on "$host" mount -t overlay overlay -o "lowerdir=/etc,upperdir=$work/$host/etc,workdir=$work/$host/overlay" /etc
  done
}

admin() { steppe_on s1 "$@"; }
api() { admin operator api "/v1/$1" </dev/null; }
ready_nodes() { query nodes 'map(select(.Status == "ready").Name) | sort | join(" ")'; }
tolerance() { query operator/autopilot/health .FailureTolerance; }
enrolled() { jq -r "$2" "$work/$1/lib/steppe/enrollment.json"; }
# reached HOST: the servers have a connection from that node.
reached() {
  local id
  id=$(node_id "$1")
  admin node meta read -node-id "$id" >/dev/null && admin node meta apply -node-id "$id" "seen=$RANDOM" && echo reached
}
