#!/usr/bin/env bash
# What people's jobs count on when they run: the account's variables and a search path, scripts as they came, ports of a task's
# own, files that are published a moment later, templates in Go's language, and values of a node that are looked at first.
. "$(dirname "$0")/../lib/agent.sh"
mkdir "$work/books"
cat >"$work/agent.hcl" <<HCL
plugin "raw_exec" {
  config {
    enabled = true
  }
}
client {
  options {
    "user.denylist" = ""
  }
  host_volume "library" {
    path      = "$work/books"
    read_only = true
  }
}
HCL
start_files
export TZ=Europe/Oslo AWS_SECRET_ACCESS_KEY=hidden
start_agent -server -client -data-dir "$work/data" -bind 127.0.0.1 -config "$work/agent.hcl"

# job ID TASK [GROUP]: a batch job with one task t.
job() {
  cat >"$work/$1.hcl" <<HCL
job "$1" {
  type = "batch"
  group "g" {
    restart {
      attempts = 20
      interval = "10m"
      delay    = "500ms"
    }
    reschedule {
      attempts  = 0
      unlimited = false
    }
    ${3:-}
    task "t" {
      $2
    }
  }
}
HCL
  steppe job run -detach "$work/$1.hcl" >"$work/$1.out" 2>&1 || { bad "$1 is accepted"; cat "$work/$1.out"; }
}
alloc_of() { steppe operator api "/v1/job/$1/allocations" | jq -r '.[0].ID // empty'; }
log_of() { steppe alloc logs "$(alloc_of "$1")"; }
events_of() { steppe operator api "/v1/job/$1/allocations" | jq -r '.[0].TaskStates.t.Events[].DisplayMessage'; }

job path 'driver = "exec"
      config {
        command = "/usr/bin/perl"
        args    = ["-e", "print \"$ENV{PATH} $ENV{TZ} [$ENV{AWS_SECRET_ACCESS_KEY}]\\n\"; exec(\"uname\") or print \"uname: $!\\n\""]
      }'
until_text "a program finds others by name, and what the agent has of the host" "^$PATH Europe/Oslo \[\]\$" log_of path
expect_text "by PATH alone" '^Linux$' log_of path

job account 'driver = "exec"
      user   = "www-data"
      config {
        command = "/bin/sh"
        args    = ["-c", "echo USER=$USER LOGNAME=$LOGNAME HOME=$HOME; exec sleep 1000"]
      }'
until_text "a task has the variables of its account" '^USER=www-data LOGNAME=www-data HOME=/var/www$' log_of account
expect_text "and so has what is run in it" '^www-data /var/www$' steppe alloc exec -task t "$(alloc_of account)" /bin/sh -c 'echo $USER $HOME'
expect_text "what a running task has not had yet is null, and details and network are objects" '^\[null,null,"object","object"\]$' \
  sh -c "curl -s $STEPPE_ADDR/v1/allocation/$(alloc_of account) | jq -c '[(.TaskStates.t | .FinishedAt, .LastRestart, (.Events[0].Details | type)), (.NetworkStatus | type)]'"
expect_text "an empty list has an index to wait on" '^X-Nomad-Index: 1\b' curl -si "$STEPPE_ADDR/v1/deployments"

job script 'driver = "exec"
      config {
        command = "local/run.sh"
      }
      template {
        data        = "#!/bin/sh\n{{ range $i, $h := \"a,b\" | split \",\" }}echo {{ $i }}{{ $h | toUpper }}\n{{ end }}id -u\n"
        destination = "local/run.sh"
      }'
until_text "a script from a template needs no execute bit" '^1B$' log_of script
expect_text "and runs as nobody" '^65534$' log_of script

job root 'driver = "exec"
      user   = "root"
      config {
        command = "/bin/sh"
        args    = ["-c", "echo 10.0.0.7 db >>/etc/hosts && tail -n 1 /etc/hosts"]
      }'
root_said() { log_of root; events_of root; }
until_text "root writes below /, or an event says why not" '^10.0.0.7 db$|cannot write below /' root_said
expect "and never on the host" sh -c '! grep -q "10.0.0.7 db" /etc/hosts'

job ports 'driver = "raw_exec"
      config {
        command = "/bin/sh"
        args    = ["-c", "echo port=$NOMAD_PORT_web addr=${NOMAD_ADDR_web}"]
      }
      resources {
        network {
          port "web" {}
        }
      }'
until_text "a task has ports of its own" '^port=[0-9]+ addr=[0-9.]+:[0-9]+$' log_of ports

job later "driver = \"raw_exec\"
      artifact {
        source = \"http://127.0.0.1:$((port + 1))/later\"
      }
      config {
        command = \"/bin/cat\"
        args    = [\"local/later\"]
      }"
until_text "a file that is not there yet is asked for again" 'answered 404' events_of later
echo published >"$work/www/later"
until_text "and found once it is published" '^published$' log_of later

job ceiling 'driver = "raw_exec"
      config {
        command = "/bin/true"
      }
      resources {
        memory     = 50
        memory_max = 100
      }'
expect_text "memory_max that is ignored is said to be" 'memory_max is ignored' cat "$work/ceiling.out"

job volume 'driver = "raw_exec"
      config {
        command = "/bin/true"
      }' 'volume "books" {
      type   = "host"
      source = "library"
    }'
until_text "a volume that does not fit is named" 'host_volume library is read-only, and volume books is not' steppe job status volume

steppe job stop -detach volume >/dev/null
expect_text "a stopped job still has its file" '^job "volume"' steppe job inspect -hcl volume
steppe job inspect volume >"$work/stopped.json"
expect_text "its JSON is run with a word" '"Stop": true: left out' steppe job run -detach -json "$work/stopped.json"
expect_text "and it is stopped no more" '"Stop": *false' steppe operator api /v1/job/volume

printf 'variable "v" {}\njob "marked" {\n  name = var.v\n}\n' >"$work/marked.hcl"
printf '\xef\xbb\xbf{"v": "read"}' >"$work/marked.json"
expect_text "variables in JSON may begin with a byte-order mark" '"Name": *"read"' steppe job run -output -var-file "$work/marked.json" "$work/marked.hcl"

job vault 'driver = "raw_exec"
      vault {}
      config {
        command = "/bin/true"
      }'
until_text "a job with Vault waits for a node that has it" 'Constraint .*attr.vault.version' steppe job status vault

quiet=$(steppe operator api "/v1/client/fs/logs/$(alloc_of account)?task=t&type=stdout&origin=end&offset=0&plain=true")
[ "$quiet" = "USER=www-data LOGNAME=www-data HOME=/var/www" ] && ok "a log from its end begins with what is there" || bad "a log from its end begins with what is there: $quiet"
steppe job stop -detach account >/dev/null  # end_tasks does not know it: its directories are those of its own root
until_text "a task of another account is stopped" 'Client Status += complete' steppe alloc status "$(alloc_of account)"

cat >"$work/wrong.hcl" <<'HCL'
client {
  node_pool         = "a b"
  network_interface = "nope0"
  host_volume "a" {
    path = "/no/such/folder"
  }
  reserved {
    reserved_ports = "80-"
  }
}
HCL
for part in 'node_pool "a b"' 'network_interface "nope0"' 'reserved_ports "80-"' 'host_volume "a": path "/no/such/folder"'; do
  expect_text "an agent does not start with $part" "$part" timeout 30 "$bin/steppe" agent -http-port $((port + 5)) -server -client -data-dir "$work/wrong" -bind 127.0.0.1 -config "$work/wrong.hcl"
done
end_test
