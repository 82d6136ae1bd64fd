#!/usr/bin/env bash
# kill -9 of the agent during pulls, starts and stops leaves nothing behind, and disturbs no container. (long)
# KILLS (100) and SEED can be set.
. "$(dirname "$0")/../lib/container.sh"
kills=${KILLS:-100}; seed=${SEED:-$RANDOM}; RANDOM=$seed; echo "seed $seed, $kills kills"
# An image a round, each with a layer of 300 files that no other has.
python3 - "$storage" "$kills" <<'PY'
import io, os, sys, tarfile
from pathlib import Path
from storage import Storage, add
storage = Storage(Path(sys.argv[1]))
busybox = storage.layers_of("library/busybox:1")[0]
for round in range(1, int(sys.argv[2]) + 1):
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w") as tar:
        for n in range(300):
            add(tar, f"files/{n}", os.urandom(100) + bytes(19_900))
    storage.image(f"test/round:{round}", [busybox, storage.layer(buffer.getvalue())], {})
PY
configure '' 'gc_max_allocs = 1000'
start_node
network() { printf 'network {\n mode = "%s"\n port "http" { to = 80 }\n}\n' "$1"; }
serve='[ "$(cat /files/* | wc -c)" = 6000000 ] || echo PARTIAL; echo started; trap exit TERM; httpd -f -p 80 -h /etc & wait'
for mode in host bridge; do
  job steady-$mode "$(image=test/round:1 script "$serve")
    ports = [\"http\"]" '' "$(network $mode)"
  prints "a steady container runs ($mode)" steady-$mode '^started$'
done
steady=("http://$node_ip:$(port_of steady-host)/passwd" "http://$node_ip:$(port_of steady-bridge)/passwd")
while :; do for url in "${steady[@]}"; do get -f -o /dev/null "$url" && echo ok || echo failed; done; sleep 0.1; done >"$work/probes" &
prober=$!; started+=($!)
mounts_before=$(grep -vc "$data/alloc" /proc/self/mounts)

in_pull=0; in_start=0; in_stop=0
for round in $(seq "$kills"); do
  mode=host; [ $((round % 2)) = 0 ] || mode=bridge
  attempts=5 job "r$round" "$(image=test/round:$round script "$serve")
    ports = [\"http\"]" '' "$(network $mode)"
  # Each third of the kills waits for the first trace of its step, and then for up to 3 ms.
  watched=$data/containers/tmp/'*'/root/files
  case $((round % 3)) in
    1) alloc=; until [ -n "$alloc" ]; do alloc=$(alloc_of "r$round"); done; watched=$data/network/$alloc'*' ;;
    2) prints "r$round runs" "r$round" '^started' >/dev/null; watched=
       curl -s -X DELETE "$STEPPE_ADDR/v1/job/r$round" >/dev/null ;;
  esac
  limit=$((SECONDS + 5))
  [ -z "$watched" ] || until compgen -G "$watched" >/dev/null || [ $SECONDS -ge $limit ]; do :; done
  for _ in $(seq $((RANDOM % 300))); do :; done
  kill_agent
  case $((round % 3)) in
    0) ! compgen -G "$watched" >/dev/null || in_pull=$((in_pull + 1)) ;;
    1) [ -s "$data/alloc/$alloc/alloc/logs/t.stdout.0" ] || in_start=$((in_start + 1)) ;;
    2) [ "$(find "$data/network" -type f | wc -l)" -le 2 ] || in_stop=$((in_stop + 1)) ;;
  esac
  start_node
  if [ $((round % 3)) != 2 ]; then
    prints "r$round runs" "r$round" '^started' >"$work/said" || cat "$work/said"
    until_text "r$round answers" '^root:' get "http://$node_ip:$(port_of "r$round")/passwd" >"$work/said" || cat "$work/said"
    [ "$(log_of "r$round")" = started ] || bad "r$round started once, with a whole image: $(log_of "r$round")"
    steppe job stop -detach "r$round" >/dev/null
  fi
  until_text "r$round ends" '^complete$' status_of "r$round" >"$work/said" || cat "$work/said"
  [ "$failures" = 0 ] || break
done
kill "$prober"
echo "kills inside a pull: $in_pull, a start: $in_start, a stop: $in_stop; probes: $(wc -l <"$work/probes")"
expect "each kind of step was hit" test $((in_pull * in_start * in_stop)) -gt 0
no_match "no probe of the steady containers has failed" -c failed "$work/probes"
for mode in host bridge; do
  expect "steady-$mode was started once" test "$(log_of steady-$mode)" = started
  steppe job stop -detach steady-$mode >/dev/null
done
until_text "no namespace is left: each had a link" '^0$' sh -c 'ip -o link | grep -c vethst'
until_text "no rule" '^0$' sh -c 'nft list table inet steppe | grep -E "(tcp|udp) \. [0-9]+ :" | grep -vc " 53 : "'
for folder in network containers/{tmp,roots,uses}; do until_text "nothing in $folder" '^0$' sh -c "ls -A '$data/$folder' | wc -l"; done
until_text "no mount" "^$mounts_before\$" grep -c "" /proc/self/mounts
expect_text "each layer is whole" '^(0|300) ?(300)?$' sh -c "echo \$(for layer in '$data'/containers/layers/*; do ls \$layer/root/files 2>/dev/null | wc -l; done | sort -u)"
end_test
