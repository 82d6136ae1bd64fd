# Sourced by the tests of logs and backups: a server and the clients 2 and 3, with ACLs. `more_config NUMBER` may print more for an agent.
# shellcheck disable=SC2154 # variables of the libraries below
. "$(dirname "${BASH_SOURCE[0]}")/agent.sh"
. "$(dirname "${BASH_SOURCE[0]}")/cluster.sh"
export STEPPE_ADDR=http://$net.1:4646
chmod 755 "$work"
cd "$work" || exit 1

more_config() { :; }
start_server() {
  printf 'name = "server-%s"\ndata_dir = "%s"\nbind_addr = "%s"\nacl { enabled = true }\n' "$1" "$work/server$1" "$net.$1" >"server$1.hcl"
  { printf 'server {\n enabled = true\n bootstrap_expect = 1\n}\n'; more_config "$1"; } >>"server$1.hcl"
  start "server$1"
}
start_cluster() {
  local n
  start_server 1
  bootstrap_acls
  for n in 2 3; do
    client_config $n
    sed -i "s/servers = .*/servers = [\"$net.1\"]/" client$n.hcl
    { echo 'acl { enabled = true }'; more_config $n; } >>client$n.hcl
    start client$n
  done
  until_text "both nodes are ready" '^ready ready$' query nodes 'map(.Status) | join(" ")' || exit
}

query() { curl -s -m 20 -H "X-Nomad-Token: $NOMAD_TOKEN" "$STEPPE_ADDR/v1/$1" | jq -r "$2"; }
node_id() { query nodes ".[] | select(.Name == \"client-$1\") | .ID"; }
# token_with RULES: prints a token whose policy they are.
token_with() {
  local name=p$RANDOM
  steppe acl policy apply $name - <<<"$1" >/dev/null && steppe acl token create -policy $name -json | jq -r .SecretID
}
as() { NOMAD_TOKEN=$1 steppe "${@:2}"; }

# batch_job ID NUMBER SCRIPT [TASK]: runs once on that client.
batch_job() {
  printf '%s\n' "$3" >"$1.sh"
  steppe job run -detach - >"$1.out" 2>&1 <<HCL || { bad "$1 is accepted"; cat "$1.out"; }
job "$1" {
  type = "batch"
  constraint {
    attribute = "\${node.unique.name}"
    value     = "client-$2"
  }
  group "g" {
    restart { attempts = 0 }
    reschedule { attempts = 0 }
    task "t" {
      driver = "raw_exec"
      config {
        command = "/bin/sh"
        args    = ["$work/$1.sh"]
      }
      ${4:-}
    }
  }
}
HCL
}
job_states() { query "job/$1/allocations" 'map(.ClientStatus) | unique | join(" ")'; }
running_on() { query "job/$1/allocations" 'map(select(.ClientStatus == "running") | .NodeName) | join(" ")'; }

# create_volume NAME NUMBER [MORE]
create_volume() { printf 'type = "host"\nname = "%s"\nnode_id = "%s"\n%s\n' "$1" "$(node_id "$2")" "${3:-}" | steppe volume create -; }
volume_id() { query "volumes?type=host&node_id=$(node_id "$2")" ".[] | select(.Name == \"$1\") | .ID"; }
volume_path() { query "volume/host/$(volume_id "$@")" .HostPath; }
volume_states() { query 'volumes?type=host' "map(select(.Name == \"$1\") | .State) | sort | join(\" \")"; }
