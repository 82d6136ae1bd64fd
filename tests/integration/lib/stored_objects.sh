# Stores objects of the kinds that need no machine, image or plugin, and reads them back. For the scripts of lib/site.sh.
# shellcheck disable=SC2154 # lib/site.sh sets gateway

# By path of the API: the jq filter that leaves out what changes by itself.
declare -A stored_paths=()
note_stored() { stored_paths[$1]=${2:-.}; }

store_tenancy() {
  must api quota -f -d "{\"Name\": \"$1\", \"Description\": \"a quota\",
    \"Limits\": [{\"Region\": \"global\", \"RegionLimit\": {\"CPU\": 900, \"MemoryMB\": 800}}]}"
  must api namespace -f -d "{\"Name\": \"$1\", \"Description\": \"a team\", \"Quota\": \"$1\", \"Meta\": {\"floor\": \"2\"},
    \"Capabilities\": {\"DisabledTaskDrivers\": [\"raw_exec\"]}}"
  must api node/pools -f -d "{\"Name\": \"$1\", \"Description\": \"a pool\", \"Meta\": {\"rack\": \"7\"}}"
  must steppe var put -namespace "$1" app/db user=ann password=sesame

  local path
  for path in {quota,namespace,node/pool}/"$1" "var/app/db?namespace=$1"; do note_stored "$path"; done
}

store_access() {
  must steppe acl policy apply -description 'a policy' "$1" - <<<'node { policy = "read" }'
  must steppe acl role create -name "$1" -description 'a role' -policy "$1"
  must steppe acl auth-method create -name "$1" -type JWT -token-locality local -max-token-ttl 10m \
    -config "{\"JWKSURL\": \"http://$gateway:5000/keys\", \"NotBeforeLeeway\": \"7s\", \"ClockSkewLeeway\": \"9s\"}"
  must steppe cluster token create -role client -uses 3

  local path token rule
  token=$(steppe acl token create -name "$1" -role-name "$1" -ttl 2h -t '{{.AccessorID}}')
  rule=$(steppe acl binding-rule create -auth-method "$1" -bind-type role -bind-name "$1" -t '{{.ID}}')
  for path in acl/{policy,role/name,auth-method}/"$1" "acl/token/$token" "acl/binding-rule/$rule"; do note_stored "$path"; done
  note_stored cluster/tokens
  note_stored cluster/members
  note_stored operator/keyring/keys
}

store_jobs() {
  keeper "$1" "$(named_volume "$1")" "$(pinned_to c1)
    update { max_parallel = 0 }
    scaling { max = 3 }
    service {
      name     = \"$1\"
      provider = \"nomad\"
      tags     = [\"stored\"]
    }"
  await runs_on "$1" c1
  must steppe job tag apply -name first -description 'a tag' "$1"
  must api "job/$1/scale" -f -d '{"Target": {"Group": "g"}, "Message": "an event"}'
  must steppe volume create - <<<"type = \"host\"
    name    = \"$1\"
    node_id = \"$(node_id c1)\""

  local path
  for path in "job/$1/"{versions,'submission?version=0'} scaling/policies; do note_stored "$path"; done
  note_stored "job/$1/scale" 'del(.TaskGroups[].Healthy)'
  note_stored "job/$1/homes" 'del(.Index)'
  note_stored "service/$1"
  note_stored "evaluation/$(live "$1" EvalID)"
  note_stored "allocation/$(live "$1" ID)" 'del(.ModifyIndex, .ModifyTime, .DeploymentStatus)'
  note_stored "volume/host/$(query 'volumes?type=host' ".[] | select(.Name == \"$1\").ID")"
}

consul_api() { on s1 curl -sSf -m 20 -H "X-Consul-Token: $CONSUL_HTTP_TOKEN" "$CONSUL_HTTP_ADDR/v1/$1" "${@:2}"; }
store_catalog() {
  local session
  session=$(consul_api session/create -X PUT -d "{\"Name\": \"$1\", \"Checks\": []}" | jq -r .ID)
  must consul_api "kv/$1?flags=42&acquire=$session" -X PUT -d value
  must steppe intention create -deny -description 'an intention' "$1" db
  must steppe connect name bind "$1-api" "$1"

  note_stored "consul:kv/$1"
  note_stored "consul:session/info/$session"
  note_stored connect/intentions
  note_stored connect/status
}

store_operations() {
  must steppe notify set -type webhook -kind 'rollout-*' -severity critical "$1" "http://$gateway:5000/$1"
  must steppe operator snapshot schedule set -interval 9h -retain 5 /srv
  must steppe operator scheduler set-config -memory-oversubscription=true
  must steppe operator autopilot set-config -max-trailing-logs 321
  must steppe cluster settings kept-pulls="${#1}GiB"
  must steppe netboot allow -name "$1" -node-pool "$1" "$(</proc/sys/kernel/random/uuid)"
  must steppe netboot key create
  must steppe channel follow -key "$NOMAD_CACERT" -interval 7h
  printf 'profile "%s" {\nselect { node_pool = ["%s"] }\n}\nkernel { sysctl = { "vm.swappiness" = 7 } }\n' "$1" "$1" >profile.hcl
  must steppe machine profile apply profile.hcl

  local path
  for path in notifications operator/{scheduler,autopilot}/configuration netboot/machines channel "profile/$1"; do
    note_stored "$path"
  done
  note_stored cluster/settings '[.Settings[] | select(.Name | IN("kept-pulls", "pin-images", "catch-up")) | {Name, Value}]'
  note_stored operator/snapshot/schedule
  note_stored netboot 'del(.Server)'
  note_stored "profile/$1/text" 'del(.Index)'
}

# store_objects NAME: it needs the hosts s1 and c1, lib/keepers.sh and lib/members.sh.
store_objects() {
  local part
  for part in tenancy access jobs catalog operations; do "store_$part" "$1"; done
}

# read_objects FILE: writes the leader's answers, as one object. It fails if one is an error or empty.
read_objects() {
  local path answer filters=
  for path in "${!stored_paths[@]}"; do
    case $path in
      consul:*) answer=$(consul_api "${path#*:}") ;;
      *) answer=$(api "$path" -f) ;;
    esac
    [ ${#answer} -gt 5 ] || { echo "$path answers \"$answer\"" >&2; return 1; }

    echo "$answer"
    filters+="(input | {\"$path\": (${stored_paths[$path]})}),"
  done >answers
  jq -n "[${filters%,}] | add" answers >"$1"
}
