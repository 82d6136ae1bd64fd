#!/usr/bin/env bash
# A command whose server loses power says so within seconds, or goes on with another server of its saved context.
# shellcheck disable=SC2034 # lib/site.sh reads it
images=none
. "$(dirname "$0")/../lib/site.sh"
form_cluster s1 s2 s3
. /src/tests/integration/lib/members.sh
has_three_voters() { [ "$(voters)" = 's1 s2 s3' ]; }
await has_three_voters
must steppe context add -address "$NOMAD_ADDR" -ca-cert "$NOMAD_CACERT" -token "$NOMAD_TOKEN" site
as_laptop() { env -u NOMAD_ADDR -u NOMAD_TOKEN -u NOMAD_CACERT -u NOMAD_TLS_SERVER_NAME timeout 60 "$bin/steppe" "$@"; }
must as_laptop node status

# The job has no room until a node has this key, so the commands wait.
cat >late.hcl <<'HCL'
job "late" {
  group "g" {
    constraint {
      attribute = "${meta.late}"
      value     = "yes"
    }
    update { min_healthy_time = "100ms" }
    task "t" {
      driver = "exec"
      config {
        command = "/bin/sleep"
        args    = ["900"]
      }
    }
  }
}
HCL
sed 's/"late"/"shell"/; s/meta.late/node.unique.name/; s/"yes"/"s2"/' late.hcl >shell.hcl
must steppe job run shell.hcl
in_shell() { timeout 60 "$bin/steppe" alloc exec -t=false -job shell /bin/sh -c "$1"; }
expect_text "a slow reader is no dead host" '^50000000$' in_shell 'sleep 12; wc -c' < <(head -c 50000000 /dev/zero)
in_shell 'echo begun; cat >/dev/null' >typing.out 2>&1 < <(while sleep 0.2; do echo key; done) &
typing=$!
await grep -q begun typing.out

must steppe job run -detach late.hcl
await steppe job deployments -latest late
deployment=$(query job/late/deployment .ID)
timeout 60 "$bin/steppe" deployment status -monitor "$deployment" >fixed.out 2>&1 &
fixed=$!
as_laptop deployment status -monitor "$deployment" >saved.out 2>&1 &
saved=$!
await grep -q Monitoring fixed.out
await grep -q Monitoring saved.out

power_off s1
cut_at=$SECONDS
wait $fixed
expect "a command with one address fails" test $? = 1
wait $typing
expect "so does a shell that is typed into" test $? = 1
expect "within seconds" test $((SECONDS - cut_at)) -le 20
expect "and names the agent" grep "agent at https://${address[s1]}" fixed.out

talk_to s2
await steppe node meta apply -node-id "$(node_id s2)" late=yes
wait $saved
expect "a command with a saved context goes on to its end" sh -c "cat saved.out; exit $?"
expect "and says which server it asks" grep 'does not answer, so the server at' saved.out
end_test
