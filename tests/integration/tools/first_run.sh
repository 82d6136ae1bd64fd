#!/usr/bin/env bash
# The parts of tools/run that need no guest, on a secure cluster: its forwarder, its `steppe` and its guestbook.
images='busybox guestbook'
. "$(dirname "$0")/../lib/site.sh"
form_cluster s1
expect "the forwarder's unit tests pass" python3 -B /src/tools/demo/forwarder_test.py

# forward PORT CA
forward() {
  on s1 setsid -f /src/tools/demo/forwarder.py --ca "$2" "$1:4646" "$(($1 + 1)):1" >>agent.log 2>&1
  await ask "$1" status/leader
}
ask() { on s1 curl -sS -m 20 "http://127.0.0.1:$1/v1/$2" "${@:3}"; }

mkdir run
echo "$NOMAD_TOKEN" >run/admin.token
must openssl req -x509 -newkey ed25519 -nodes -subj /CN=other -keyout other.key -out other.pem
forward 5000 "$NOMAD_CACERT"
forward 5020 other.pem
expect_text "plain HTTP takes a token" '"Name":"s1"' ask 5000 nodes -H "X-Nomad-Token: $NOMAD_TOKEN"
expect_text "and gets none by itself" '^Permission denied' ask 5000 nodes
expect_text "another host's name is refused" 'must be 127.0.0.1' ask 5000 nodes -H 'Host: s1.lan'
expect_text "and another origin" 'Another Origin' ask 5000 nodes -H 'Origin: http://127.0.0.1:8080'
expect_text "the agent's certificate is verified" 'certificate is refused' ask 5020 nodes
expect_text "a machine that is off is named as the cause" 'does not answer' ask 5001 nodes

# demo SCRIPT: runs it with the functions of tools/run. The variables of the administrator's shell stay set.
demo() {
  STEPPE_RUN_STATE=..$work/run STEPPE_RUN_TREE=..$bin/.. on s1 bash -uc "cd /src
    for part in processes build machines cluster jobs; do . tools/demo/\$part.sh; done; $1"
}
must demo 'write_command 5000'
NOMAD_TOKEN=wrong expect_text "its steppe ignores another cluster's variables" 's1 .* ready' on s1 run/bin/steppe node status

must demo 'provide_password'
must demo 'submit guestbook -var registry=docker.io tools/demo/guestbook.nomad.hcl'
must demo 'submit web -var image=busybox:1 tools/demo/web.nomad.hcl'
guestbook() { curl -sSL -m 20 "http://${address[s1]}:8080/guestbook/" "$@"; }
await guestbook -f
expect_text "the guestbook answers from its database" 'PostgreSQL 17.* answers on s1. Entries: 0' guestbook
expect_text "an entry stays text" ">&lt;b&gt;it's'\); -- é &amp;<" guestbook --data-urlencode "entry=<b>it's'); -- é &"
link=$(demo sign_in_link)
expect "its link signs a browser in" on s1 env STEPPE_ADDR=http://127.0.0.1:5000 node /src/agent/ui/tests/forwarded.js "$link" "$(live web ID)"
lacks "and only once" '"SecretID"' ask 5000 acl/token/onetime/exchange -d "{\"OneTimeSecretID\": \"${link#*ott=}\"}"

# chosen SDK: the accelerator, if the function `sdk` has that body. Emulation stands in for KVM, which a host may lack.
chosen() { demo "sdk() { $1; }; choose_accelerator; choose_accelerator; echo \$accelerator"; }
expect_text "KVM is chosen where the firmware runs" '^kvm$' chosen '[[ $* == *"-accel kvm"* ]] && "$1" 300 -machine q35 -accel tcg'
expect_text "a guest that starts and never runs is emulated" '^tcg$' chosen "echo >>$work/tries; \"\$1\" 1 -machine q35 -accel tcg -S"
expect_text "after one try" '^1 ' wc -l tries
expect_text "and the log says so" 'the firmware printed nothing' cat run/kvm.log
expect_text "without the device, machines are emulated" '^tcg$' \
  chosen 'unshare --mount sh -c "[ ! -e /dev/kvm ] || mount --bind /dev/null /dev/kvm; $*"'
expect_text "and the log says why" 'KVM|kvm support|initialize kvm' cat run/kvm.log

mkdir run/node-{1,2,3}
echo three >run/ca.pem
expect_text "a larger cluster is set aside" 'cluster of 3 is set aside' demo 'choose_cluster 1'
mkdir run/node-1
must demo 'choose_cluster 3'
expect_text "and comes back whole" '^1 2 3 three$' demo 'echo $(nodes) $(cat $state/ca.pem)'
end_test
