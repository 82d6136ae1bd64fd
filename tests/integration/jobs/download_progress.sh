#!/usr/bin/env bash
# A download shows its progress, and outlasts its deadlines while it advances but not when it stalls.
. "$(dirname "$0")/../lib/agent.sh"
. /src/tests/integration/lib/hub.sh
cd "$work" || exit 1
for model in slow stuck batch; do
  for part in $(seq -w 24); do publish "$model/main/$part.bin" "$model $part $(printf %01000d 0)"; done
  touch "$hub/acme/$model/slow"
done
echo 03.bin >"$hub/acme/stuck/stalls"
start_agent -dev

deadlines=$'update {\nmin_healthy_time = "0s"\nhealthy_deadline = "12s"\nprogress_deadline = "15s"\n}'
in_job=$deadlines model_job slow hf://acme/slow
in_job=$deadlines model_job stuck hf://acme/stuck
in_job='type = "batch"' afterwards=true model_job batch hf://acme/batch
sed -i 's/group "g" {/&\nmax_run_duration = "12s"/' batch.hcl
declare -A runs
for job in slow stuck; do
  steppe job run $job.hcl >$job.out 2>&1 &
  runs[$job]=$!
done
steppe job run -wait batch.hcl >batch.out 2>&1 &
runs[batch]=$!

first_alloc() { steppe operator api "/v1/job/$1/allocations" | jq -r "min_by(.CreateIndex)$2"; }
alloc_status() { steppe alloc status "$(first_alloc "$1" .ID)"; }
amount='[0-9.]+ K?i?B of 24 KiB \([0-9]+ %\)'
until_text "alloc status shows how far it is" "^Artifact download += $amount" alloc_status slow

exits "a download of twice the deadlines ends in a healthy deployment" 0 wait "${runs[slow]}"
expect_text "job run has shown its progress" "task \"t\": Artifact download: $amount" cat slow.out
expect_text "in far fewer reports than the node had events" '^([3-9]|1[0-2])$' grep -c 'Artifact download: ' slow.out
events='.TaskStates.t.Events | map(.Type) | join(",")'
expect_text "which take one place among the task's events" '^Received,Task Setup,Downloading Artifacts,Driver,(Driver,)?Started' first_alloc slow "$events"
lacks "a task that runs shows none" '^Artifact download +=' alloc_status slow

exits "a download does not use up max_run_duration" 0 wait "${runs[batch]}"
expect_text "job run -wait shows it too" "Artifact download: $amount" cat batch.out

exits "a download that stalls fails its deployment" 1 wait "${runs[stuck]}"
expect_text "by the progress deadline" 'Failed due to progress deadline' cat stuck.out
expect_text "and its allocation is unhealthy" '^false$' first_alloc stuck .DeploymentStatus.Healthy
end_test
