#!/usr/bin/env bash
# (long) (host) (online) Rollouts over the five machines of tools/run, under a service that is probed all the time.
#
#   machine_rollout.sh [PART...]   doors, refusals, good, panics, unhealthy, kills; all of them by default: up to two hours
#
# With STEPPE_RUN_STATE and STEPPE_HTTP_PORT it takes the machines that run there, and leaves them running.
set -uo pipefail
. "$(dirname "$0")/../lib/verdict.sh"
repo=$(cd "$(dirname "$0")/../../.." && pwd)
cd "$repo" || exit 1
prober='' nodes=${STEPPE_ROLLOUT_NODES:-5}
if [ -z "${STEPPE_RUN_STATE:-}" ]; then
  export STEPPE_HTTP_PORT=$((21000 + RANDOM % 8000)) STEPPE_RUN_STATE=build/test/rollout-$RANDOM
  on_exit '[ -z "$prober" ] || kill "$prober"; tools/run --stop >/dev/null 2>&1; rm -rf "$state"'
else
  on_exit '[ -z "$prober" ] || kill "$prober"'
fi
. tools/demo/processes.sh
. tools/demo/machines.sh
. tools/demo/cluster.sh
out=$state/out
die() { bad "$*"; exit 1; }
steppe() { sdk env STEPPE_ADDR="http://127.0.0.1:$(node_port "$(speaker || echo 1)")" "/src/$tree/bin/steppe" "$@"; }
says() { local name=$1 pattern=$2; shift 2; "$@" >"$out" 2>&1; has "$name" "$pattern"; }
has() { if grep -aEq -- "$2" "$out"; then ok "$1"; else bad "$1: no \"$2\""; tail -n 60 "$out"; fi; }
versions() { api /v1/machines | sdk jq -r 'sort_by(.Name) | map(.Report.Version) | join(" ")'; }
rollout() { api /v1/rollout/latest | sdk jq -r "$1" 2>/dev/null; }
all_run() { [ "$(versions | tr ' ' '\n' | grep -cxF "$1")" = "$nodes" ] && ok "all run $1" || bad "all run $1, not $(versions)"; }
next_version() { printf '%s.%s' "${first_version%.*}" $(($({ api /v1/images | sdk jq -r '.[].Version'; echo "$first_version"; } | sort -V | tail -n 1 | cut -d. -f3) + 1)); }
cut_power() { echo "node-$1" >>"$state/cuts"; kill -KILL "$(cat "$(node_dir "$1")/machine.pid")"; while node_alive "$1"; do sleep 0.2; done; power_on "$1"; }

# $1: the version; $2: C for the agent's place, else the product. Sets $image.
build() {
  local bin=$tree/bin
  if [ -n "${2:-}" ]; then
    bin=$state/broken; rm -rf "$bin"; mkdir -p "$bin"; cp "$tree"/bin/steppe-{executor,init,node} "$bin"
    printf '#include <fcntl.h>\n#include <stdio.h>\n#include <unistd.h>\nint main(int n, char** words) {\n if (n < 2 || words[1][0] != 0x61) return 0;\n %s\n}\n' "$2" |
      sdk clang-19 -w -x c -static -o "$bin/steppe" - || die "an agent that is no good"
  fi
  image=$state/next/steppe-$1-amd64.efi
  sdk "$tree/bin/steppe-image" build image/steppe.hcl -var "bin=/src/$bin" -var "version=$1" -var compression=fast \
    -sign "$state/keys/image" -o "$state/next" >"$out" 2>&1 || { cat "$out"; die "image $1"; }
}
begin_probes() {
  : >"$state/cuts"
  tools/sdk/sdk run python3 tests/integration/programs/rollout_probe.py "$state" "$port" "$nodes" >"$state/probes" 2>"$state/probes.log" &
  prober=$!
  sleep 5
  await_six "six instances are probed"
}
await_six() {
  for _ in $(seq 120); do grep ' up, ' "$state/probes.log" | tail -n 1 | grep -q ' 6 up, ' && { ok "$1"; return; }; sleep 1; done
  bad "$1"
}
end_probes() {
  await_six "the service is whole at the end"
  kill "$prober"; wait "$prober"; prober=
  cp "$state/probes" "$out"; cat "$out"; grep -v ' up, ' "$state/probes.log" | head -n 5
  has "no probe failed, and the service kept its floor" '^probes [1-9][0-9]* failed 0 fewest [56] '
}

# rollout_is STATUS END: ends the script if the rollout has stopped otherwise, or if $SECONDS has reached END.
rollout_is() {
  local status
  status=$(rollout .Rollout.Status)
  [ "$status" != "$1" ] || return 0
  [[ $status =~ ^(complete|failed|aborted)$ || $status:$1 == paused:complete ]] || [ $SECONDS -ge "$2" ] || return 1

  steppe rollout status
  tail -n 25 "$state"/node-*/console.log
  die "the rollout is ${status:-unknown} instead of $1"
}

doors() {
  says "nothing is told without a token" 'Permission denied' sdk env -u NOMAD_TOKEN STEPPE_ADDR="http://127.0.0.1:$port" "/src/$tree/bin/steppe" rollout machines
  says "a machine takes verbs through another" "node-$nodes" sdk env STEPPE_ADDR="http://127.0.0.1:$port" "/src/$tree/bin/steppe" machine info -node "node-$nodes"
  cat "$state"/node-*/console.log >"$out"
  grep -aqF "$NOMAD_TOKEN" "$out" && bad "the token is on no console" || ok "the token is on no console"
}

refusals() {
  local first=$state/image/steppe-$first_version-amd64.efi
  head -c 5000000 "$first" >"$state/cut.efi"
  says "a cut image is refused" 'cut short' steppe image publish "$state/cut.efi"
  says "what machines run is taken" 'is on [23] of 3 servers' steppe image publish "$first"
  says "and is nothing to roll out" 'run this image already' steppe rollout start "$first_version"
}

good() {
  local version n; version=$(next_version)
  begin_probes
  tools/run --rollout -max-unavailable 2 2>&1 | tee "$out"
  has "the rollout is complete" "^Status += complete: $nodes done"
  end_probes
  all_run "$version"
  for n in $(nodes); do steppe machine logs -n 2000 -node "node-$n"; done >"$out" 2>&1
  has "the image went from one machine to the next" 'a neighbour fetches a file from this node'
}

# $1: what the agent does; $2: what the failed start has to show; $3: after how many seconds a try is cut short, if at all
falls_back() {
  local version before canary end
  version=$(next_version) before=$(versions)
  build "$version" "$1"
  says "the image is published" 'is on [23] of 3 servers' steppe image publish "$image"
  begin_probes
  says "its rollout begins" 'has begun' steppe rollout start -detach "$version"
  end=$((SECONDS + 3600))
  until rollout_is paused $end; do
    canary=$(rollout '.Nodes[] | select(.State == "rebooting") | .Name[5:]')
    if [ -n "${3:-}" ] && [ -n "$canary" ] && tail -n 30 "$(node_dir "$canary")/console.log" | grep -aq "version $version runs"; then
      sleep "$3"; cut_power "$canary"
    fi
    sleep 5
  done
  steppe rollout status | tee "$out"
  has "the rollout pauses" "^Status += paused: node-[0-9]: $version failed its trial"
  has "the others are untouched" "^Nodes += $((nodes - 1)) pending, 1 reverted"
  has "the failed start is shown" "$2"
  end_probes
  [ "$(versions)" = "$before" ] && ok "all run what they ran" || bad "all run what they ran, not $(versions)"
  says "it is aborted" 'aborted' steppe rollout abort
  end=$((SECONDS + 600))
  until rollout_is aborted $end; do sleep 1; done
}
panics() { falls_back 'sleep(3); write(open("/proc/sysrq-trigger", O_WRONLY), "c", 1); pause();' 'Kernel panic - not syncing'; }
# Its three tries take five minutes each, unless STEPPE_TRY_SECONDS ends them by the machine's power.
unhealthy() { falls_back 'fputs("this agent never gets ready\n", stderr); sleep(5); sync(); pause();' 'this agent never gets ready' "${STEPPE_TRY_SECONDS:-}"; }

kills() {
  local version victim leased cuts=0 start end
  version=$(next_version); build "$version"
  begin_probes
  start=$(date +%s)
  sdk env STEPPE_ADDR="http://127.0.0.1:$port" timeout -s KILL $((1 + RANDOM % 5)) "/src/$tree/bin/steppe" image publish "$image" >/dev/null 2>&1
  says "a publication that was killed goes on" 'is on [23] of 3 servers' steppe image publish "$image"
  sdk env STEPPE_ADDR="http://127.0.0.1:$port" timeout -s KILL 20 "/src/$tree/bin/steppe" rollout start -soak 10s -max-unavailable 2 "$version"
  end=$((SECONDS + 5400))
  until rollout_is complete $end; do
    sleep $((20 + RANDOM % 100))
    [ "$cuts" -lt 4 ] || continue
    leased=$(rollout '[.Nodes[] | select(.State | test("leased|draining|staged|rebooting|trial|soaking"))][0].Name[5:] // empty')
    [ $((cuts % 2)) = 0 ] && victim=$(leader_node) || victim=$leased
    [ -n "$victim" ] || continue
    say "node-$victim loses its power ($([ $((cuts % 2)) = 0 ] && echo the leader || echo leased)); $(rollout '[.Nodes[].State] | join(" ")')"
    cut_power "$victim"; cuts=$((cuts + 1))
  done
  steppe rollout status | tee "$out"
  has "after $cuts power cuts and $(($(date +%s) - start)) s the rollout is complete" "^Status += complete: $nodes done"
  end_probes
  all_run "$version"
}

if ! speaker >/dev/null; then
  mkdir -p "$state"
  says "$nodes machines" '^== whole after' tools/run --nodes "$nodes"
  [ "$failures" = 0 ] || exit 1
fi
NOMAD_TOKEN=$(cat "$state/admin.token")
export NOMAD_TOKEN
first_version=$(basename "$state"/image/*.efi | cut -d- -f2)
if ! api /v1/jobs | grep -q '"answering"'; then
  sdk ninja -C "$tree" answering-service >/dev/null && cp "$tree/bin/answering-service" "$state/www/" || die "the service's program"
  says "a service of six" 'successful' steppe job run -var "source=http://10.0.2.2:$((port + 10))/answering-service" tests/vm/probed.nomad.hcl
  [ "$failures" = 0 ] || exit 1
fi
[ $# -gt 0 ] || set -- doors refusals good panics unhealthy kills
for part in "$@"; do say "$part"; "$part"; done
end_test
