# Sourced in place of lib/site.sh: its hosts, in a cluster that is formed by configuration files as Nomad has them.
#
# There is no TLS, and ACLs need with_acls=yes. Servers share $cluster_key and run no jobs. Clients allow raw_exec.
# A host's data directory is $work/HOST/data. There is a registry only if $images is set.
# shellcheck disable=SC2034,SC2154 # variables are shared with lib/site.sh
disk_type=folder images=${images:-none} api_scheme=http
. /src/tests/integration/lib/site.sh
cluster_key=$(openssl rand -base64 32)
servers=(s1) # The hosts that new ones are told to join.

# configure HOST LINE...: adds to the agent's configuration.
configure() { printf '%s\n' "${@:2}" >>"$work/$1/config/agent.hcl"; }
# ask HOST COMMAND...: the command talks to that agent.
ask() { NOMAD_ADDR=$api_scheme://${address[$1]}:4646 "${@:2}"; }
start_agents() { local host; for host; do start_agent_on "$host"; done; }

add_plain_hosts() {
  local host join
  printf -v join '"10.96.0.%s", ' "${servers[@]#s}"
  join="[${join%, }]"

  for host; do
    add_host "$host"
    configure "$host" "name = \"$host\"" "data_dir = \"$work/$host/data\"" "bind_addr = \"${address[$host]}\""
    [ -z "${with_acls:-}" ] || configure "$host" 'acl { enabled = true }'
    configure "$host" 'plugin "raw_exec" {' 'config { enabled = true }' '}'

    if [[ $host == c* ]]; then
      configure "$host" 'client {' 'enabled = true' "servers = $join" '}'
    else
      configure "$host" 'server {' 'enabled = true' "bootstrap_expect = ${#servers[@]}" "encrypt = \"$cluster_key\""
      [ ${#servers[@]} = 1 ] || configure "$host" "retry_join = $join"
      configure "$host" '}'
    fi
  done
}

# form_plain_cluster HOST...: adds the hosts that are missing, starts all, and talks to the first.
form_plain_cluster() {
  local host
  for host; do [ -d "$work/$host" ] || add_plain_hosts "$host"; done
  start_agents "$@"
  talk_to "$1"

  if [ -n "${with_acls:-}" ]; then
    await steppe acl bootstrap -json
    NOMAD_TOKEN=$(jq -r .SecretID "$work/await.out")
    export NOMAD_TOKEN
  fi
  for host; do [[ $host == s* ]] || await node_is "$host" ready; done
}

# leader: prints its host, and fails if there is none. next_server HOST: another one of three.
leader() { api status/leader | sed -n 's/^"10\.96\.0\.\([0-9]\):4647"$/s\1/p' | grep .; }
next_server() { echo "s$((${1#s} % 3 + 1))"; }
