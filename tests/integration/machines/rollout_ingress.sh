#!/usr/bin/env bash
# (long) A rollout over three machines fails no request to the ingress's floating address, and orders no certificate.
# The server is a host, which spares the emulator its work.
[ $$ = 1 ] || /src/tools/stand_ins/debian.py /tmp/acme caddy pebble || exit 1
. /src/tests/integration/lib/site_images.sh
site_image first -var version=0.1.0 -disk 1GiB
site_image next -var version=0.1.1
. /src/tests/integration/lib/site_machines.sh
. /src/tests/integration/lib/floating_ingress.sh
export STEPPE_VM_DEADLINE=${STEPPE_VM_DEADLINE:-1800}

form_cluster s1
close_node s1
for machine in m1 m2 m3; do add_guest $machine; done
for machine in m1 m2 m3; do joins $machine; done

start_floating_ingress m1
# An emulated guest takes longer to hear that an instance is leaving.
run_pages 10s
reaches "the site is served, and its certificate is copied" '^settled$' site_state
must steppe image publish "$site_images/next/steppe-0.1.1-amd64.efi"
expect_text "the plan moves the ingress" 'ingress.ingress\[0\] +steppe +m[123] +m[123]' steppe rollout plan 0.1.1
lacks "and has no site down" 'will be down' steppe rollout plan 0.1.1

# With part of a processor, an emulated guest cannot do ten handshakes a second. Its queue would grow until Caddy's
# connections to the instances time out, also between the moves.
start_visitor 60 3
must steppe rollout start -detach -soak 1s 0.1.1
reaches "the rollout comes to an end" '^Status += (complete|paused|failed|aborted)' steppe rollout status
stop_visitor "a rollout over three machines"
query 'job/ingress/allocations?namespace=steppe' \
  'sort_by(.CreateIndex)[] | "  the ingress on \(.NodeName): \(.TaskStates.caddy | "\(.StartedAt) to \(.FinishedAt)")"'
for alloc in $(query 'job/ingress/allocations?namespace=steppe' '.[].ID'); do
  steppe alloc logs -namespace steppe -stderr "$alloc" | jq -Rr 'fromjson? | select(.level == "error") | "\(.ts | todate[:18]) \(.msg)"' |
    sort | uniq -c | head -n 20
done
expect_text "it is complete" '^Status += complete: 3 done' steppe rollout status
expect_text "it has failed no request" '^0$' failed_visits
until_text "exactly one machine answers for the address" '^1$' count_holders
expect_text "the site has its first certificate" '^1$' certificates_issued
end_test
