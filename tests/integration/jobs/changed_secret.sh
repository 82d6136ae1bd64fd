#!/usr/bin/env bash
# `var put`, `var patch` and health name the tasks that hold an old value, to those who may read their jobs.
. "$(dirname "$0")/../lib/applications.sh"

# reader NAME BLOCKS: a task of the job below.
reader() {
  cat <<HCL
    task "$1" {
      driver      = "docker"
      kill_signal = "SIGKILL"
      config {
        image = "busybox:1"
        args  = ["sleep", "9999"]
      }
      $2
    }
HCL
}
# block ITEM
# shellcheck disable=SC2016 # the node expands it
block() { printf 'secret "s" {\nprovider = "nomad"\npath = "nomad/jobs/shop"\n}\nenv { V = "${secret.s.%s}" }' "$1"; }
# template MODE IS-ENV
template() {
  printf 'template {\ndestination = "secrets/v"\nchange_mode = "%s"\nenv = %s\nsplay = "0s"\n' "$1" "$2"
  printf 'data = "V={{ with nomadVar \\"nomad/jobs/shop\\" }}{{ .key }}{{ end }}"\n}'
}
outdated() { steppe operator api /v1/conditions | jq -r '[.Conditions[] | select(.Kind == "secret-outdated").Cause] | "[\(join(" "))]"'; }

expect "the secret is stored" steppe var put nomad/jobs/shop key=old other=old
expect "its readers run" steppe job run - <<HCL
job "shop" {
  update { min_healthy_time = "1s" }
  group "g" {
$(reader block "$(block key)")
$(reader bystander "$(block other)")
$(reader follower "$(template restart true)")
$(reader file "$(template noop false)")
$(reader unmoved "$(template noop true)")
  }
}
HCL

steppe var put -force nomad/jobs/shop key=old other=old >printed 2>said
expect "the same values outdate nothing" test ! -s said

steppe var put -force nomad/jobs/shop key=new other=old >printed 2>said
expect_text "var put names the tasks, and their restart" 'shop hold an old value: block, unmoved\. .*job restart -rolling shop' cat said
expect "and its output is the variable alone" jq -es 'length == 1 and .[0].Items.key == "new"' printed
until_text "health lists them" '^\[Tasks "block", "unmoved" hold an old value of the variable nomad/jobs/shop\.\]$' outdated

steppe acl policy apply values - >/dev/null <<<'namespace "default" {
  variables {
    path "nomad/jobs/*" { capabilities = ["read", "write"] }
  }
}'
limited=$(steppe acl token create -policy values -t '{{.SecretID}}')
lacks "a token that may not read the job learns nothing of it" 'old value' \
  steppe var patch -token "$limited" nomad/jobs/shop key=newer
expect_text "nor from the route" '"Readers": ?\[\]' steppe operator api -token "$limited" /v1/var-readers/nomad/jobs/shop
expect_text "which needs a right to the variable" '^403$' \
  curl -s -o /dev/null -w '%{http_code}' -H "X-Nomad-Token: $limited" "$STEPPE_ADDR/v1/var-readers/other"

expect "the job restarts" steppe job restart -rolling shop
until_text "the advised restart ends the condition" '^\[\]$' outdated
expect_text "and the task has the value" '^V=newer' steppe alloc exec -i=false -t=false -job -task block shop env

expect_text "var patch names the readers of its item" 'old value: bystander' steppe var patch nomad/jobs/shop other=new
expect "Nomad's route deletes a variable that is in use" steppe var purge nomad/jobs/shop
end_test
