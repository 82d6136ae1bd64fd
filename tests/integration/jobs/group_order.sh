#!/usr/bin/env bash
# (long) Groups wait for each other across nodes, and stay together in system jobs and in several instances.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/keepers.sh
form_cluster s1 c1

shared="volumes = [\"$work:/out\"]"
cat >apart.hcl <<HCL
job "apart" {
  meta { steppe_cache = "/out" }
  update { min_healthy_time = "1s" }
  $(member db 'sleep 9999' "$(pinned_to s1)" "$(meta 'healthcheck=["CMD", "test", "-e", "/out/ready"]' healthcheck_interval=500ms)" "$shared")
  $(member web 'sleep 9999' "$(pinned_to c1)
    $(meta after=db:healthy)
    update {
      healthy_deadline  = \"4s\"
      progress_deadline = \"5s\"
    }")
}
HCL
steppe job run apart.hcl >apart.out 2>&1 &
deploying=$!
until_text "a group waits for one on another node" 'Waiting for group db to be healthy' query job/apart/allocations '.[].ClientDescription'
expect_text "job status says so" 'apart.web\[0\] +c1 +group db to be healthy' steppe job status apart
sleep 6
expect "it has not started" runs_on apart s1
touch ready
expect "the wait has used up neither deadline" wait $deploying
expect "and both run" runs_on apart c1 s1

cycle() { printf 'job "cycle" {\n%s\n%s\n}\n' "$(member a true "$(meta after=b)")" "$(member b true "$(meta after=a:healthy)")" | steppe job run -; }
expect_text "a cycle is refused" 'cycle, in which no group could start: a -> b -> a' not cycle

# canary VERSION: the web server's canary needs the migration, which waits for the database's canary.
canary() {
  local rolling=$'update {\ncanary = 1\nauto_promote = true\n}' version="env { VERSION = $1 }"
  timeout 60 "$bin/steppe" job run - <<HCL
job "canary" {
  $(meta together=true)
  update { min_healthy_time = "1s" }
  $(member db "$(serve db)" "$rolling" "$version")
  $(member migrate 'wget -qO- db' "$(meta once=true after=db)
    restart { delay = \"1s\" }")
  $(member web 'sleep 9999' "$rolling
    $(meta after=migrate:completed)" "$version")
}
HCL
}
must canary 1
expect "canaries are promoted along the order" canary 2
until_text "and all is on one node" '^(c1 c1 c1|s1 s1 s1)$' live canary NodeName
must steppe job stop -detach canary

# stages FIRST-SCRIPT: a batch job whose second group waits for the first.
stages() {
  timeout 60 "$bin/steppe" job run -wait - <<HCL
job "stages" {
  type = "batch"
  $(member first "$1" 'restart { attempts = 0 }
    reschedule { attempts = 0 }' '' "$shared")
  $(member second 'echo second >>/out/stages' "$(meta after=first:completed)" '' "$shared")
}
HCL
}
expect "a batch job runs in stages" stages 'sleep 1; echo first >>/out/stages'
expect_text "and ends when one fails" 'stages.first\[0\]\) is failed' not stages 'exit 1'
expect_text "without running the next" '^first second$' xargs -a stages

# pair JOB LINES-OF-THE-JOB LINES-OF-EACH-GROUP: a server that names its node, and a group that has asked it once.
pair() {
  steppe job run - <<HCL
job "$1" {
  $2
  update { min_healthy_time = "1s" }
  $(member api "$(serve '$NODE')" "$3" "env { NODE = \"\${node.unique.name}\" }
    $(meta 'healthcheck=["CMD-SHELL", "wget -qO- 127.0.0.1"]')")
  $(member ask 'echo $NODE=$(wget -qO- api) >>/out/$NOMAD_JOB_ID.answers' "$3
    $(meta once=true after=api:healthy cache=/out)" 'env { NODE = "${node.unique.name}" }' "$shared")
}
HCL
}
answers() { sort "$1.answers" | xargs; }
expect "a system job deploys" pair devices "type = \"system\"
  $(meta together=true)" ''
expect_text "each node has all groups, which reach each other" '^c1=c1 s1=s1$' answers devices
expect "two instances deploy" pair twice "$(meta together=true instances=2)" 'count = 2'
expect_text "they spread, and each reaches its own" '^c1=c1 s1=s1$' answers twice

printf 'job "large" {\n%s\n%s\n%s\n}\n' "$(meta together=true)" "$(member small true)" \
  "$(memory=9000000 member huge true)" >large.hcl
must steppe job run -detach large.hcl
until_text "health says why no group is placed" 'small.*the groups that stay together lack memory on 2 nodes' conditions_of large

expect "a drain ends" steppe node drain -enable -yes -ignore-system -deadline 1m "$(node_id c1)"
await runs_on twice s1 s1 s1 s1
until_text "the instance has moved as one" '^c1=c1 s1=s1 s1=s1$' answers twice
expect_text "instances on one node do not see each other" '^1$' in_group twice api 'nslookup -type=a api. | grep -c "^Address: *172.26.64.[0-9]*$"'
end_test
