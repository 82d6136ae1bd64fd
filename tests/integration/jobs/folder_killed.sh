#!/usr/bin/env bash
# (long) `cluster apply` is killed at random requests and repeated, and ends as one that was not. The argument is a seed.
. "$(dirname "$0")/../lib/agent.sh"
. /src/tests/integration/lib/folder.sh
seed=${1:-$RANDOM}
echo "seed $seed"

# write_folder NAME NUMBER...
write_folder() {
  local number
  mkdir -p "$1"/{namespaces,policies}
  echo 'folder { name = "site" }' >"$1/cluster.hcl"
  for number in "${@:2}"; do
    mkdir -p "$1/jobs/team$number"
    echo "name = \"team$number\"" >"$1/namespaces/team$number.hcl"
    echo "namespace \"team$number\" { policy = \"read\" } # $1" >"$1/policies/team$number.hcl"
    printf 'role "team%s" { policies = ["team%s"] }\n' "$number" "$number" >>"$1/cluster.hcl"
    printf 'grant "web" { namespace = "team%s" }\n' "$number" >>"$1/cluster.hcl"
    job_text web "meta { from = \"$1\" }" '' $'template {\ndestination = "local/x"
      data = "{{ nomadVarExists \\"shared/x\\" }}"\n}' >"$1/jobs/team$number/web.nomad.hcl"
  done
}
write_folder first 1 2 3 4
write_folder second 3 4 5 6
write_folder third 6

# play NAME COMMAND...: the command applies the folders to a blank cluster, and NAME gets the state after each.
play() {
  local folder how
  start_with_acls -dev
  for folder in first second third; do
    exits "$1: $folder is planned" 2 steppe cluster plan -prune -out saved "$folder"
    how=(-prune)
    [ "$folder" != second ] || how=(-plan saved)
    expect "$1: $folder is applied" "${@:2}" cluster apply -yes "${how[@]}" "$folder"
    grep '^killed' "$work/out" | tee -a kills

    expect "$1: nothing is left to do" steppe cluster plan -prune "$folder"
    expect "$1: it is exported" steppe cluster export "$1/$folder"
    steppe operator api -X PUT /v1/folder/plan <<<'{"Folder": "site"}' |
      jq -c '.Record[] | [.Key, .Made, .IsPruned]' >"$1/$folder.record"
    job_field web .Version team4 >"$1/$folder.version"
  done
  stop_agent
}

play whole steppe
for round in 1 2 3; do
  play "round$round" python3 /src/tests/integration/programs/kill_at_request.py "$seed-$round" "$port" "$bin/steppe"
  expect "round $round ends the same" diff -r whole "round$round"
done
expect "the applies were killed" test "$(awk '{ sum += $2 } END { print sum }' kills)" -ge 20
end_test
