#!/usr/bin/env bash
# Typical mistakes in a job: each gets its cause in one sentence, from `job run`, `job status` and the job's page.
# shellcheck disable=SC2016 # the jobs have their own ${...}
. "$(dirname "$0")/../lib/container.sh"
mkdir "$work/photos"
configure '' "host_volume \"photos\" { path = \"$work/photos\" }"
start_node

# mistake NAME CAUSE CONFIG [TASK [GROUP [JOB]]]: runs a service job in the background. CAUSE is a pattern.
mistake() {
  printf '%s\t%s\n' "$1" "$2" >>"$work/mistakes.tsv"
  cat >"$work/$1.hcl" <<HCL
job "$1" {
  ${6:-}
  group "g" {
    restart { delay = "5m" }
    ${5:-}
    task "t" {
      driver = "${driver:-docker}"
      config {
        $3
      }
      ${4:-}
    }
  }
}
HCL
  "$bin/steppe" job run "$work/$1.hcl" >"$work/$1.out" 2>&1 &
  started+=($!)
}
port() { printf 'network {\n port "http" { %s }\n}\n' "$1"; }
# checked NAME TO PATH
checked() {
  port "to = $2"
  printf 'service {\n name = "%s"\n port = "http"\n check {\n type = "http"\n path = "%s"\n interval = "1s"\n timeout = "1s"\n}\n}\n' "$1" "$3"
}
template() { printf 'template {\n destination = "local/env"\n env = true\n data = <<EOT\nA=%s\nEOT\n}\n' "$1"; }

idle=$(script 'exec sleep 600')
unpublished=$(script 'mkdir /www; echo ok >/www/ready; exec httpd -f -p 80 -h /www')
web=$unpublished$'\nports = ["http"]'

job holder "$web" '' "$(port 'static = 8081')"
busybox httpd -f -p 8082 -h "$work" &
started+=($!)
until_text "a job holds a port" '^running$' status_of holder
expect "a variable exists" steppe var put shop/db password=x

mistake image 'cannot start: .*busybocks.*404' 'image = "busybocks:1"'
mistake command 'cannot start: .*slepe' $'image = "busybox:1"\ncommand = "slepe"'
mistake privileged 'cannot start: .*allow_privileged' "$idle"$'\nprivileged = true'
mistake host-path 'cannot start: .*/srv.*volumes' "$idle"$'\nvolumes = ["/srv:/data"]'
mistake exit 'exited with code 3' "$(script 'echo cannot reach the database >&2; exit 3')"
mistake background 'exited with code 0, but is meant to keep running' "$(script 'httpd -p 80')"
mistake check-path 'check fails .*/raedy: 404' "$web" '' "$(checked path 80 /raedy)"
mistake to 'port "http" has .?to = 8080.?, and nothing answers there' "$web" '' "$(checked to 8080 /ready)"
mistake ports 'port "http" is not published' "$unpublished" '' "$(checked ports 80 /ready)"
mistake ports-no-check 'Port "http" is not published' "$unpublished" '' "$(port 'to = 80')"
mistake variable 'waits for the variable shop/bd' "$idle" "$(template '{{ (nomadVar "shop/bd").password }}')"
mistake item 'variable shop/db had no item "pasword"' "$idle" "$(template '{{ (nomadVar "shop/db").pasword }}')"
mistake key 'waits for the key shop/mode' "$idle" "$(template '{{ key "shop/mode" }}')"
mistake quote 'cannot start: .*line 1: a quote has no end' "$idle" "$(template '"open')"
mistake cores 'needs 999 cores to itself' "$idle" 'resources { cores = 999 }'
mistake artifact 'cannot start: .*app.bin.*404' "$idle" 'artifact { source = "http://127.0.0.1:8082/app.bin" }'
mistake volume 'cannot be placed: .*volume pgdata' "$idle" '' $'volume "v" {\n type = "host"\n source = "pgdata"\n}'
mistake misspelt 'no node has the volume phtoos, but one has photos' "$idle" '' $'volume "v" {\n type = "host"\n source = "phtoos"\n}'
mistake interpreter 'cannot start: .*its interpreter /bin/bash is missing' $'image = "busybox:1"\ncommand = "/local/run"' \
  $'template {\n destination = "local/run"\n perms = "755"\n data = "#!/bin/bash"\n}'
mistake job-port 'port 8081 is held by job "holder"' "$web" '' "$(port 'static = 8081')"
mistake host-port 'already in use by .*busybox' "$web" '' "$(port 'static = 8082')"
mistake constraint 'the constraint .*meta.rack. = r9.? excludes 1 node' "$idle" $'constraint {\n attribute = "${meta.rack}"\n value = "r9"\n}'
mistake memory 'needs 512000 MiB of memory, and no suitable node has more than [0-9]+ MiB' "$idle" 'resources { memory = 512000 }'
mistake bytes 'needs 536870912 MiB of memory' "$idle" 'resources { memory = 536870912 }'
mistake cpu 'needs 200000 MHz of CPU' "$idle" 'resources { cpu = 200000 }'
mistake datacenter 'no ready node is in datacenter home' "$idle" '' '' 'datacenters = ["home"]'
driver=raw_exec mistake driver 'the driver raw_exec is missing or disabled' 'command = "/bin/true"'
mistake deadline 'failed to deploy: .*/raedy: 404' "$web" '' "$(checked deadline 80 /raedy)" \
  $'update {\n min_healthy_time = "1s"\n healthy_deadline = "5s"\n progress_deadline = "6s"\n}'

while IFS=$'\t' read -r name cause; do
  until_text "$name: job run" "(Problem|Note): .*$cause" cat "$work/$name.out" &&
    until_text "$name: job status" "^\* .*$cause" steppe job status "$name"
done <"$work/mistakes.tsv"

for name in privileged host-path; do expect_text "$name: the node could allow it" 'or allow it' steppe health -job $name; done
expect_text "job run warns of bytes" 'is in MiB, and not in bytes: did you mean 512' cat "$work/bytes.out"
expect_text "the log names the hook that failed" 'hook failed.* hook=artifact took=[0-9]' cat "$work/agent.log"
until_text "job run quotes stderr" '\| cannot reach the database' cat "$work/exit.out"
expect_text "and the check's answer" '\| .*404 Not Found' cat "$work/deadline.out"
expect_text "service info has the health" ' critical$' steppe service info path
expect_text "so have the metrics" '^steppe_job_conditions.*service-down.*"deadline".* 1$' get "$STEPPE_ADDR/v1/metrics?format=prometheus"
exits "health exits with 2" 2 steppe health
expect_text "and groups repeats" 'more of kind unplaced' steppe health
node /src/agent/ui/tests/mistakes.js "$work/mistakes.tsv" "$@" || bad "the jobs' pages"

steppe var put shop/bd password=x >/dev/null
until_text "a condition ends with its cause" '^Nothing needs attention' steppe health -job variable
end_test
