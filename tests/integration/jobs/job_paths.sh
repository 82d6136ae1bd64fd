#!/usr/bin/env bash
# What the node works out for a job: expressions, labels with a dash, paths with dots, commands and mount points.
# shellcheck disable=SC2016 # the job's own variables
. "$(dirname "$0")/../lib/container.sh"
mkdir "$work/site"; echo content >"$work/site/page"
configure '' "host_volume \"site\" { path = \"$work/site\" }"
echo 'plugin "raw_exec" { config { enabled = true } }' >>"$work/agent.hcl"
start_node
start_files; echo fetched >"$work/www/file"

template() { printf 'template {\ndestination = "%s"\ndata = "%s"\n}\n' "$1" "$2"; }
site_at() { printf 'volume_mount {\nvolume = "site"\ndestination = "%s"\n}\n' "$@"; }

job words 'image = "busybox:1"
  args = ["echo", "$${NOMAD_ALLOC_INDEX + 1}", "$${upper(node.datacenter)}", "$$${HOME}", "${LISTEN}"]' '
  constraint {
    attribute = "${attr.nomad.bridge.hairpin_mode}"
    value     = "false"
  }
  meta { my-port = "${NOMAD_PORT_admin-ui}" }
  env { LISTEN = "${NOMAD_ADDR_admin-ui},${NOMAD_META_my-port}" }' 'network {
    port "admin-ui" { static = 8081 }
  }'
job dots "$(script 'cat /alloc/shared /alloc/file')" "
  $(template ../alloc/shared '{{ $by := sprig_list | byTag }}{{ len $by.replica }} {{ file \"../alloc/file\" | len }} ')
  artifact {
    source      = \"http://127.0.0.1:$((port + 1))/file\"
    destination = \"../alloc\"
  }"
job escape "$(script true)" "env { UP = \"../..\" }
  $(template '${UP}/escaped' text)"
driver=raw_exec job own 'command = "/bin/true"' "$(template bin/true '#!/bin/sh\necho own')"
driver='exec' job shared 'command = "alloc/run.sh"' "$(template alloc/run.sh '#!/bin/sh\necho shared')"
driver='exec' job site 'command = "sh"
  args = ["-c", "touch /usr/new || echo $(cat /usr/share/new-site/page /lib/new-site/page)"]' \
  "$(site_at /usr/share/new-site /lib/new-site)" 'volume "site" {
    type   = "host"
    source = "site"
  }'

prints "expressions and labels with a dash" words "^1 DC1 \\$\\{HOME\\} $node_ip:8081,8081$"
prints "templates and artifacts reach ../alloc" dots '^0 8 fetched$'
fails "but nothing outside the allocation" escape '"\.\." in the path|leads out'
prints "a task's own file comes before the host's" own '^own$'
prints "an exec task's alloc/ is the shared directory" shared '^shared$'
prints "volumes are mounted below directories of the host, which stay read-only" site '^content content$'
expect "the host is unchanged" test ! -e /usr/share/new-site
end_test
