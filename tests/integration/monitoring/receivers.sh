#!/usr/bin/env bash
# A burst passes a receiver's size limit whole and in order, and a receiver that keeps refusing is a condition.
. "$(dirname "$0")/../lib/site.sh"
python3 /src/tests/integration/programs/log_receiver.py loki "$gateway" 3100 >pushed 2>receiver.log &
disown
agent_settings="logs {
  forward \"plain\" { address = \"http://$gateway:3100\" }
  forward \"labelled\" {
    address = \"http://$gateway:3100\"
    labels  = { $(printf '%s = "x", ' {a..h}) }
  }
}"
form_cluster s1
must steppe notify set -type heartbeat pager "http://$gateway:5000/gone"
must steppe job run -detach - <<'HCL'
job "burst" {
  task "t" {
    driver = "docker"
    config {
      image = "busybox:1"
      args  = ["sh", "-c", "seq 5000; while sleep 1; do echo tick >&2; done"]
    }
  }
}
HCL
by_time() { awk '/stream=stdout/ {print $(NF-1), $NF}' pushed | sort -uk1,1 | cut -d ' ' -f 2; }
causes() { query 'conditions?pending=true' '.. | .Cause? // empty'; }

until_text "the burst arrives" '^5000$' by_time
expect "each line has a later time than the one before" diff <(by_time) <(seq 5000)
until_text "a refusing notification target is a condition" 'target "pager".* 404' causes
until_text "so is a refusing log receiver, with its reason" 'receiver "labelled".*too many labels' causes
end_test
