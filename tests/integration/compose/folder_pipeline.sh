#!/usr/bin/env bash
# The manual's job that pulls from git, with only the policy that `cluster plan` prints, follows good and bad commits.
# shellcheck disable=SC2016 # tasks expand their own variables
. "$(dirname "$0")/../lib/container.sh"
. /src/tests/integration/lib/folder.sh
mkdir usr-local-bin
cp "$bin/steppe" usr-local-bin
mount --bind usr-local-bin /usr/local/bin
configure
printf 'plugin "raw_exec" {\n  config { enabled = true }\n}\n' >>agent.hcl
start_with_acls -server -client -data-dir "$data" -bind 127.0.0.1 -config "$work/agent.hcl"
start_files

publish() {
  git -C "$1" add -A && git -C "$1" -c user.name=owner -c user.email=owner@example.org commit -qm change &&
    git -C "$1" update-server-info
}
# web VERSION PAGE: its check needs the page `ready`.
web() {
  local group='restart { attempts = 0 }
    network {
      port "http" { static = 8080 }
    }
    service {
      provider = "nomad"
      port     = "http"
      check {
        type     = "http"
        path     = "/ready"
        interval = "1s"
        timeout  = "1s"
      }
    }'
  run="cd local; echo $1 | tee index.html >$2; exec busybox httpd -f -p 8080" job_text web '' "$group" |
    sed 's/update {.*/update {\nauto_revert = true\nmin_healthy_time = "1s"\nhealthy_deadline = "6s"\nprogress_deadline = 0\n}/' \
      >site/jobs/web.nomad.hcl
}
# project WORD COMMAND
project() {
  echo "$1" >site/compose/notes/files/word
  cat >site/compose/notes/compose.yaml <<YAML
services:
  app:
    image: busybox:1
    command: [sh, -c, "$2"]
    stop_signal: SIGKILL
    environment: {PASSWORD: "\${PASSWORD}"}
    volumes: ["./files:/files"]
    deploy: {update_config: {failure_action: rollback, monitor: 2s}}
YAML
}
last_run() { steppe operator api '/v1/allocations?namespace=ops' | jq -r "sort_by(.CreateIndex) | .[$1] | .$2"; }
# pull NAME STATUS: one more run of the job ends so. Its output is then that of the last check.
pulls=0
pull() {
  sleep 1 # A run is named after its second.
  steppe job periodic force -detach -namespace ops pull >/dev/null
  until_text "$1" '^(complete|failed)$' last_run $pulls ClientStatus >/dev/null
  local status id
  status=$(<"$work/out") id=$(last_run $pulls ID)
  pulls=$((pulls + 1))
  { steppe alloc logs -namespace ops "$id"; steppe alloc logs -stderr -namespace ops "$id"; } >"$work/out"
  if [ "$status" = "$2" ]; then ok "$1"; else bad "$1: the run is $status"; cat "$work/out"; fi
}
page() { curl -fs -m 1 "http://$node_ip:8080/"; }

# ---- The first day ----
mkdir -p site/{jobs,policies,compose/notes/files}
git init -q site
ln -s "$work/site/.git" www/site.git
printf 'folder { name = "site" }\njob "notes" { secret_inputs = ["PASSWORD"] }\n' >site/cluster.hcl
echo 'namespace "default" { policy = "read" }' >site/policies/viewer.hcl
web one ready
project first 'exec sleep 900'
for name in old other; do job_text $name >site/jobs/$name.nomad.hcl; done
expect "a secret is stored" steppe var put steppe/inputs/notes PASSWORD=sesame
expect "the administrator applies the folder" steppe cluster apply -timeout 2m site
token=$(token_for pipeline "$(steppe cluster plan site | sed -n '/^The policy/,/^[^ ]/s/^    //p')")

expect "the example has its namespace" steppe namespace apply ops
expect "and its variable" steppe var put -namespace ops nomad/jobs/pull \
  "url=http://127.0.0.1:$((port + 1))/site.git" "token=$token"
# Only forced runs are wanted.
sed 's|\*/5 \* \* \* \*|0 0 29 2 *|' /src/docs/examples/pull.nomad.hcl >pull.nomad.hcl
expect "the example is accepted" steppe job run -namespace ops pull.nomad.hcl
while sleep 0.1; do page; done >visits 2>/dev/null &
started+=($!)

# ---- Commits ----
web two ready
project second 'exec sleep 900'
publish site
pull "a good commit is applied" complete
said "without the policy, which the token cannot see" 'policy "viewer" is not compared'
expect_text "visitors get it" '^two$' page
expect_text "the project has its file" '^second$' steppe alloc exec -i=false -t=false -job notes cat /files/word
expect_text "the version has its commit" "applied from commit $(git -C site rev-parse --short=12 HEAD) by" steppe status web

web bad not-ready
project second 'exit 1'
publish site
pull "a bad commit fails the run" failed
until_text "the earlier version is back" '^two$' page
versions=$(job_field web .Version)-$(job_field notes .Version)
pull "and the next run" failed
said "which names the job" '^job "web": .*reverted'
said "and the project" '^job "notes": .*reverted'
expect "and submits neither" test "$versions" = "$(job_field web .Version)-$(job_field notes .Version)"
until_text "health shows why" 'run-failed' steppe health -namespace ops

web three ready
project second 'exec sleep 901'
publish site
pull "its fix is applied" complete

rm site/jobs/old.nomad.hcl
publish site
pull "a job is deleted" complete
expect_text "which the administrator had made" true job_field old .Stop

mv site/jobs jobs
git init -q jobs
publish jobs
git -C site rm -qr jobs
git -C site -c protocol.file.allow=always submodule -q add "$work/jobs" jobs
publish site
pull "a submodule that is not fetched fails the run" failed
said "as a harm" '\[prune-most:default/job\]'
expect_text "and stops nothing" '^three$' page
expect_text "the visitor has seen the bad version once" '^one two bad two three$' bash -c 'uniq visits | xargs'
end_test
