#!/usr/bin/env bash
# An image's HEALTHCHECK can be the task's check, and `job run -wait` exits with a batch job's result.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/site_jobs.sh
form_cluster s1

# The stand-in for BusyBox, as `docker save` would write it, with a check that passes while /out/well exists.
mkdir saved
repository=http://$gateway:5000/v2/library/busybox
manifest_of() { curl -sf -H "Accept: application/vnd.oci.image.$1.v1+json" "$repository/manifests/$2"; }
manifest_of manifest "$(manifest_of index 1 | jq -r '.manifests[0].digest')" >manifest
for digest in $(jq -r '.layers[].digest' manifest); do curl -sf "$repository/blobs/$digest" | gzip -dcf >"saved/${digest#*:}.tar"; done
curl -sf "$repository/blobs/$(jq -r .config.digest manifest)" |
  jq '.config.Healthcheck = {Test: ["CMD-SHELL", "test -e /out/well"], Interval: 500000000, Retries: 2}' >saved/config.json
jq '[{Config: "config.json", RepoTags: ["checked:1"], Layers: [.layers[].digest[7:] + ".tar"]}]' manifest >saved/manifest.json
must tar -C saved -cf checked.tar .

# deploy JOB LINES-OF-THE-TASK [LINES-OF-THE-GROUP]
deploy() {
  job_file "$1" docker "image = \"docker-archive:$work/checked.tar:checked:1\"
    init    = true
    args    = [\"sleep\", \"9999\"]
    volumes = [\"$work:/out:ro\"]" "$2" "${3:-}
    update {
      min_healthy_time  = \"1s\"
      healthy_deadline  = \"${deadline:-2m}\"
      progress_deadline = \"3m\"
    }"
  steppe job run "$1.hcl"
}
used='meta { steppe_healthcheck = "image" }'
expect_text "job run says that the image's check is not used" 'task "t" in group "g" has a HEALTHCHECK, which is not run' deploy unused ''
deadline=4s expect_text "a failing check fails the deployment" 'Failed due to unhealthy allocations' not deploy sick "$used"
expect_text "and is named" 'check "healthcheck" is critical' events_of sick

touch well
expect "a passing one lets it succeed" deploy worker "$used"
must deploy served "$used" 'service { name = "served" }'
worker=$(live worker ID)
expect_text "alloc checks shows it" 'healthcheck' steppe alloc checks "$worker"
stop_agent_on s1 KILL
start_agent_on s1
await steppe alloc checks "$worker"
rm well
until_text "the next agent runs it too" "health check fails" events_of worker
until_text "health shows it" 'check-failing: The health check of task' query 'conditions?pending=true' '.Conditions[] | "\(.Kind): \(.Cause)"'
until_text "it counts for the group's service" 'critical' steppe service info served
stop_agent_on s1 KILL
touch well
start_agent_on s1
last_verdict() { events_of worker | grep 'health check' | tail -n 1; }
until_text "a recovery during the agent's restart is announced" passes last_verdict

must steppe var put nomad/jobs/first word=sesame
must steppe job run -detach - <<HCL
job "first" {
  group "g" {
    task "vpn" {
      driver = "docker"
      lifecycle {
        hook    = "prestart"
        sidecar = true
      }
      secret "own" {
        provider = "nomad"
        path     = "nomad/jobs/first"
      }
      meta {
        steppe_awaited              = "healthy"
        steppe_healthcheck          = jsonencode(["CMD", "grep", "-q", "\$\${secret.own.word}", "/alloc/up"])
        steppe_healthcheck_interval = "500ms"
      }
      config { $(container 'sleep 2; echo sesame >/alloc/up; sleep 9999' | sed '1s/^/\n/')
      }
    }
    task "t" {
      driver = "docker"
      config { $(container 'cat /alloc/up || echo early; sleep 9999' | sed '1s/^/\n/')
      }
    }
  }
}
HCL
until_text "a task waits for its sidecar's check, which may name a secret" '^sesame' output_of first

# batch JOB SCRIPT [LINES-OF-THE-JOB]: writes JOB.hcl.
batch() {
  job_file "$1" docker "$(container "$2")"
  sed -i "1a ${3:-type = \"batch\"}" "$1.hcl"
}
status_of() { "$@"; echo "status $?"; }
batch migrate 'sleep 1; exit 3'
status_of steppe job run -wait migrate.hcl >migrate.out 2>&1
expect_text "-wait fails with a batch job" '^status 2$' cat migrate.out
expect_text "and names the exit code" 'task "t" has exited with 3' cat migrate.out
batch migrate 'sleep 1'
expect "the next version succeeds" steppe job run -wait migrate.hcl
expect_text "and had ended by then" '^dead$' query job/migrate .Status
batch everywhere 'exit 1' 'type = "sysbatch"'
sed -i '/reschedule {/,/}/d' everywhere.hcl
expect_text "a sysbatch job is followed too" '^status 2$' status_of steppe job run -wait everywhere.hcl
expect_text "a service is refused" 'for batch and sysbatch jobs' not steppe job run -wait worker.hcl
batch nightly 'exit 1' 'type = "batch"\nperiodic { crons = ["0 0 1 1 *"] }'
expect_text "a periodic job is pointed to its own command" 'job periodic force -wait' not steppe job run -wait nightly.hcl
must steppe job run nightly.hcl
expect_text "which follows the run" '^status 2$' status_of steppe job periodic force -wait nightly
end_test
