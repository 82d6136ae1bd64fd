#!/usr/bin/env bash
# The web UI in Chromium, against two agents with ACLs and through a reverse proxy: agent/ui/tests/journey.js.
. "$(dirname "$0")/../lib/observed.sh"

start_observed_cluster
openssl genrsa -out "$work/provider.key" 2048 2>/dev/null
on s1 python3 /src/tests/integration/programs/identity_provider.py "$port" "$work/provider.key" secret 2>"$work/provider.log" &

mkdir "$work/path"
# shellcheck disable=SC2016 # the script expands it
printf '#!/bin/sh\necho "$1" >%s\n' "$work/opened" >"$work/path/xdg-open"
chmod +x "$work/path/xdg-open"
DISPLAY=:9 PATH=$work/path:$PATH steppe ui -authenticate >/dev/null
until_text "steppe ui opens a browser, with a one-time token" "^$NOMAD_ADDR\?ott=[0-9a-f-]{36}$" cat "$work/opened"

STEPPE_ADDR=$NOMAD_ADDR SIGN_IN_URL=$(cat "$work/opened") PROVIDER=http://127.0.0.1:$port \
  on s1 node /src/agent/ui/tests/journey.js || bad "the journey"
end_test
