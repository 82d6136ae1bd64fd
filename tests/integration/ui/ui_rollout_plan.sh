#!/usr/bin/env bash
# (long) The browser plans and starts a rollout, configures a machine, and follows a failing profile.
# Hosts stand in for the machines.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/site_browser.sh
stand_in=/src/tests/integration/programs/stand_in_machine.py
must openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=images -keyout image.key -out image.crt

# add_stand_in HOST VERSION POOL
add_stand_in() {
  must $stand_in image "$2" image.key image.crt "$2.efi"
  add_host "$1"
  on "$1" setsid -f $stand_in serve "$2" image.crt "$2.efi" >>"$1/agent.log" 2>&1 </dev/null
  await on "$1" test -S /run/steppe/control
  enroll "$1" join "$(steppe cluster token create -node-pool "$3" 2>/dev/null | grep -oE '[^ "]{60,}' | head -n 1)"
  until_text "$1 reports as a machine" " $1 +ready" steppe rollout machines
}

form_cluster s1
add_stand_in c1 0.3.0 web
add_stand_in c2 0.3.1 web
add_stand_in c3 0.3.0 db
must steppe image publish 0.3.0.efi
must steppe image publish 0.3.1.efi

printf 'profile "cut" {\n  select { node_pool = ["db"] }\n}\ntime { servers = ["one.lan"] }\n' >cut.hcl
expect "a failed profile's page says so" in_browser profile_trial.js cut.hcl c3 "has an error"
in_browser rollout_plan.js || bad "the plan of a rollout"
end_test
