#!/usr/bin/env bash
# (host) Runs ingress_reloads.sh, or the script that is named, with Caddy 2.10 or later, as the ingress's own image has it.
cd "$(dirname "$0")/../../.." || exit 1
script=tests/integration/compose/${1:-ingress_reloads.sh}
peer=build/test/peers/new-caddy

is_new() { "$1" version 2>/dev/null | grep -Eq '^v?2\.[1-9][0-9]'; }
if ! is_new $peer/bin/caddy; then
  if is_new caddy; then
    install -D "$(command -v caddy)" $peer/bin/caddy
  elif command -v micromamba >/dev/null; then
    tests/integration/online micromamba create -qy -p "$PWD/$peer" -c conda-forge 'caddy>=2.10'
  fi
fi

is_new $peer/bin/caddy || {
  echo "SKIPPED ${0##*/}: only Debian's Caddy is tested: put Caddy 2.10 or later (conda-forge: caddy), or micromamba, in PATH"
  exec tools/sdk/sdk run "$script"
}
exec tools/sdk/sdk run env CADDY=/src/$peer/bin/caddy "$script"
