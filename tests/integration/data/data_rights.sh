#!/usr/bin/env bash
# Every command on data asks the same question of each kind of storage, and a deleted namespace's backups stay closed.
export oldest_restic=yes
. "$(dirname "$0")/../lib/restic.sh"
. /src/tests/integration/lib/site_jobs.sh
client_settings='host_volume "configured" { path = "/var/lib/configured" }'
host_directories=/var/lib/configured
form_cluster s1 c1
mkdir target
for space in red trial; do must steppe namespace apply $space; done
export NOMAD_NAMESPACE=red

team() { echo "namespace \"$1\" { policy = \"write\" capabilities = [\"host-volume-delete\"] } node { policy = \"${2:-read}\" }"; }
rule='host_volume "*" { policy = "write" }'
declare -A token=(
  [other]=$(token_with other "$(team trial write) $rule")
  [reader]=$(token_with reader 'namespace "red" { policy = "read" }')
  [team]=$(token_with team "$(team red)")
  [ruled]=$(token_with ruled "$(team red) $rule")
  [nodes]=$(token_with nodes "$(team red write) $rule")
)
as() { NOMAD_TOKEN=${token[$1]} "${@:2}"; }

# Each job has the name of its kind of storage.
kinds=(named dynamic configured path)
copied=$(meta standby=on standby_pause=30s)
dynamic_on() { printf 'type = "host"\nname = "dynamic"\nnode_id = "%s"\n' "$(node_id "$1")" | steppe volume create -; }
must dynamic_on c1
close_node s1
keeper named "$(named_volume named)" "$copied"
keeper path 'volumes = ["/srv/path:/data"]' "$copied"
for job in dynamic configured; do
  keeper $job '' "$copied"$'\nvolume "v" {\ntype = "host"\nsource = "'$job$'"\n}' $'volume_mount {\nvolume = "v"\ndestination = "/data"\n}'
done
NOMAD_NAMESPACE=trial keeper db "$(named_volume db)" "$patient"
for job in "${kinds[@]}"; do await in_group "$job" g true; done
NOMAD_NAMESPACE=trial await in_group db g 'echo former >/data/note'
open_node s1
for job in "${kinds[@]}"; do await steppe job home copy "$job"; done
set_up_backups -no-sample "$work/target"

c1=$(node_id c1)
declare -A id=([named]=$c1:named [configured]=$c1:host-volume/configured [path]=$c1:%2Fsrv%2Fpath
  [dynamic]=$(query 'volumes?type=host&namespace=red' '.[0].ID'))
declare -A archive=([named]='named/archive?kind=named%20volume' [path]='%2Fsrv%2Fpath/archive?kind=host%20path'
  [dynamic]='dynamic/archive?' [configured]='configured/archive?')
for job in "${kinds[@]}"; do must steppe job inspect "$job" && cp must.out "$job.json"; done

# call METHOD PATH [BODY]. Most of these are harmless: they end at a check that follows the one of rights.
call() { api "$2&namespace=red" -X "$1" ${3:+-d "$3"}; }
try_list() { call GET "job/$1/backups?"; }
try_mount() { call PUT 'jobs?' "@$1.json"; }
try_export() { call GET "node/$c1/volume/${archive[$1]}"; }
try_import() { call PUT "node/$c1/volume/${archive[$1]}&size=1&replace=true&sha256=$(printf %064d 0)" x; }
try_move() { call PUT "volume/host/${id[$1]}/move?" "{\"TargetNodeID\": \"$c1\"}"; }
try_copy() { call PUT "job/$1/standby?" '{}'; }
try_release() { call PUT "job/$1/homes?" '{"Action": "release", "Node": "s1"}'; }
try_failover() { call PUT "job/$1/failover?" '{"DryRun": true}'; }
try_restore() { steppe backup restore -overwrite "$1" 2>&1; }
try_delete() {
  case $1 in
    named) call DELETE "client/containers/volume/named?node_id=$c1" ;;
    dynamic) call DELETE "volume/host/${id[$1]}?" ;;
    *) call PUT "volume/host/${id[$1]}/move?" "{\"TargetNodeID\": \"$c1\", \"DeleteSource\": true}" ;;
  esac
}

# least_token COMMAND KIND ANSWER: prints the first token that is not refused, if its answer matches.
least_token() {
  local name answer
  for name in other reader team ruled nodes; do
    answer=$(as $name "try_$1" "$2")
    [[ $answer == *'Permission denied'* ]] || break
  done
  if [[ $answer =~ $3 ]]; then echo $name; else echo "$name got: $answer"; fi
}
# needs COMMAND ANSWER TOKEN...: a token for each kind.
needs() {
  local i least=("${@:3}")
  for i in "${!kinds[@]}"; do
    expect_text "$1 of the ${kinds[i]} volume: ${least[i]}" "^${least[i]}\$" least_token "$1" "${kinds[i]}" "$2"
  done
}
needs list homes/red reader reader reader reader
needs mount JobModifyIndex team ruled ruled team
needs export 'Size|uses the volume' team ruled ruled nodes
needs import 'uses the volume' team ruled ruled nodes
needs move 'on that node already' team ruled nodes nodes
needs delete 'in use|on that node already' team team nodes nodes
needs copy Requests team team team team
needs release 'names none of the nodes' team team team team
needs failover Moment team ruled ruled nodes
needs restore 'is restored' team ruled ruled nodes

refused "a team gives up no spared backup" 'management token' as nodes steppe backup prune named
across() { steppe backup restore -overwrite -from-namespace trial -from db named; }
token[both]=$(token_with both "$(team red) namespace \"trial\" { policy = \"write\" }")
token[peeking]=$(token_with peeking "$(team red) namespace \"trial\" { policy = \"read\" }")
for name in other team peeking; do refused "$name may not restore across namespaces" 'Permission denied' as $name across; done
expect "a token with rights to both may" as both across
until_text "and the job has the other's files" '^former$' in_group named g 'cat /data/note'
refused "a restore beside needs the right to read the volume" 'host volume configured' as team steppe backup restore -beside configured

token[submitter]=$(token_with submitter "namespace \"red\" { capabilities = [\"submit-job\"] } $rule")
await steppe job home copy dynamic
expect_text "a volume is created only with that right" 'lacks the capability host-volume-create' as submitter try_failover dynamic
as team keeper configured "$(named_volume other)"
refused "a backup's own volumes count, and not its job's" 'mount-readwrite for the host volume configured' as team try_restore configured

must dynamic_on s1
advised=$(steppe volume move "${id[dynamic]}" s1 2>&1 | grep -oP '`\Ksteppe volume delete[^`]+')
expect_text "the command in an error works from another namespace" 'deleted' env -u NOMAD_NAMESPACE PATH="$bin:$PATH" sh -c "$advised"

export NOMAD_NAMESPACE=trial
token[trial]=$(token_with trial "$(team trial)")
backup_ids() { query 'job/db/backups?list=true&namespace=trial' '[.Repositories[].Backups[]?.ID] | join(" ")'; }
former=$(backup_ids)
must steppe job stop -detach -purge db
until_text "a team deletes its own volume" '^Removed db' as trial steppe container volume remove -node c1 db
until_text "a deleted namespace's backups are named" 'homes/trial/db.g.0 stay' steppe namespace delete trial
must steppe namespace apply trial
must steppe acl policy apply trial - <<<"$(team trial)"
expect_text "a new one of that name has none" 'The job has no backups' as trial steppe backup status db
keeper db "$(named_volume db)" "$patient"
await in_group db g true
until_text "it lists only its own" '^[0-9a-f]{64}$' as trial backup_ids
refused "and restores no other" 'no backup has the id' as trial steppe backup restore -overwrite -backup "$former" db

for job in "${kinds[@]}"; do must steppe job stop -detach -purge -namespace red "$job"; done
must as trial steppe backup run db
expect_text "setup says what it removes" 'removes [1-9] backup' \
  steppe backup setup -yes -detach -prune-interval 5s -keep-last 1 -keep-daily 0 -keep-weekly 0 -keep-monthly 0
until_text "pruning spares the former backups" "^[0-9a-f]{64} $former\$" backup_ids
expect_text "a management token hands one over" 'of a former namespace' steppe backup restore -overwrite -backup "$former" db
until_text "with its files" '^former$' in_group db g 'cat /data/note'
end_test
