#!/usr/bin/env bash
# Job files that Nomad runs and that are easy to get wrong: templates, secrets, and what the parser is lenient about.
. "$(dirname "$0")/../lib/agent.sh"
cd "$work" || exit 1
echo 'client { template { function_denylist = ["plugin", "toLower"] } }' >agent.hcl
start_agent -dev -config agent.hcl
file() { # NAME SCRIPT IN_TASK IN_GROUP
  cat <<HCL
job "$1" {
  group "g" {
    ${4:-}
    task "t" {
      driver = "raw_exec"
      config {
        command = "/bin/sh"
        args    = ["-c", "$2; exec sleep 600"]
      }
      ${3:-}
    }
  }
}
HCL
}
run() { file "$@" | steppe job run -detach -; }
template() { printf 'template {\ndestination = "local/%s"\n%s\ndata = <<END\n%s\nEND\n}\n' "$1" "${3:-}" "$2"; }

steppe var put nomad/jobs/words pw=sesame >/dev/null
run words 'cat local/words; echo secret=$PW' "$(template words '{{ define "w" }}hello{{ end }}{{ executeTemplate "w" | toUpper }}
{{ sockaddr "GetAllInterfaces | include \"flag\" \"loopback\" | include \"type\" \"IPv4\" | attr \"address\"" }}
{{ with nomadVar "nomad/jobs/words" }}{{ .ItemsMap | toJSON }} {{ printf "%q" .pw }}{{ end }}')
secret \"db\" {
  provider = \"nomad\"
  path     = \"nomad/jobs/words\"
}
env { PW = \"\${secret.db.pw}\" }" >/dev/null
until_text "a secret block reads a variable" '^secret=sesame$' steppe alloc logs -job words
expect_text "a denylist allows what it does not name" '^HELLO$' steppe alloc logs -job words
expect_text "sockaddr" '^127.0.0.1$' steppe alloc logs -job words
expect_text "the items of a variable" '^\{"pw":"sesame"\} "sesame"$' steppe alloc logs -job words
run denied true "$(template out '{{ "A" | toLower }}')" >/dev/null
until_text "and denies what it names" 'function is disabled' steppe operator api /v1/job/denied/allocations

run watcher 'echo second >local/seed; until grep second local/copy; do sleep 0.2; done' "$(template seed first)
$(template copy '{{ file "local/seed" }}' 'change_mode = "noop"')" >/dev/null
until_text "a template follows a file that it reads" '^second$' steppe alloc logs -job watcher
if touch owned && chown 1234:4321 owned 2>/dev/null; then
  run owner 'stat -c %u:%g local/out' "$(template out text $'uid = 1234\ngid = 4321')" >/dev/null
  until_text "a template's uid and gid" '^1234:4321$' steppe alloc logs -job owner
fi

ports='resources {
  network {
    port "web" {}
  }
}'
file ports 'echo $NOMAD_PORT_web' "$ports
}
task \"u\" {
  driver = \"raw_exec\"
  config { command = \"/bin/true\" }
  $ports" >ports.hcl
expect_text "two tasks have a port of one label" 'successful' steppe job validate ports.hcl
file odd true '' 'affinity {
  attribute = "${nothing.known}"
  value     = "x"
}' >affinity.hcl
expect_text "an affinity for what no node has" 'successful' steppe job validate affinity.hcl
file twice true '' 'volume "v" { source = "first" }
volume "v" { source = "second" }' >twice.hcl
expect_text "of two volumes of one name the last counts" '"Source": "second"' steppe job run -output twice.hcl
file empty true 'env {}' >empty.hcl
expect_text "an empty block is not null" '"Env": \{\}' steppe job run -output empty.hcl
mkdir jobs; echo -n here >which.txt; echo -n beside >jobs/which.txt
file which true 'env { WHICH = file("which.txt") }' >jobs/which.hcl
expect_text "file() reads from the working directory" '"WHICH": "here"' steppe job run -output jobs/which.hcl
rm which.txt
expect_text "else from beside the job file" '"WHICH": "beside"' steppe job run -output jobs/which.hcl
run scaled true 'scaling "cpu" { max = 500 }' >/dev/null
expect_text "a task's scaling policy is listed" '"Task": ?"t".*vertical_cpu|vertical_cpu.*"Task": ?"t"' steppe operator api /v1/scaling/policies
end_test
