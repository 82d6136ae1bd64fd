# Sourced after lib/content.sh: a web server at $origin for the folder www, and a narrow link between all hosts and the
# script, where that server and the registries are.
# shellcheck disable=SC2154,SC2034 # lib/site.sh sets gateway and work, and scripts use origin
origin=http://$gateway:8000
mkdir www
busybox httpd -f -p "$gateway:8000" -h "$work/www" &
disown

# narrow_link MEGABITS-A-SECOND. What goes from host to host does not pass the bridge's own interface.
narrow_link() { must tc qdisc replace dev lan root tbf rate "$1mbit" burst 256k latency 50ms; }
link_bytes() { ip -s -j link show lan | jq '.[0].stats64.tx | .bytes - 66 * .packets'; }
# copies_since BYTES-BEFORE FILE: how many times the file would fit into what has crossed the link.
copies_since() { jq -n "($(link_bytes) - $1) / $(stat -c %s "$2") * 100 | round / 100"; }

make_file() { head -c "${2}000000" /dev/urandom >"www/$1"; }
sum_of() { sha256sum <"www/$1" | cut -d' ' -f1; }
# checked_artifact FILE [URL]
checked_artifact() {
  printf 'artifact {\nsource = "%s"\noptions { checksum = "sha256:%s" }\n}\n' "${2:-$origin/$1}" "$(sum_of "$1")"
}
# on_nodes HOST...: the lines of a group that has one instance on each.
on_nodes() {
  printf 'count = %s\nconstraint { distinct_hosts = true }\n' $#
  printf 'constraint {\nattribute = "${node.unique.name}"\noperator = "set_contains_any"\nvalue = "%s"\n}\n' "$(tr ' ' , <<<"$*")"
}
instances_are() { [ "$(live "$1" ID | wc -w)" = "$2" ]; }
