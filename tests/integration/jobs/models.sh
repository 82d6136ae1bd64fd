#!/usr/bin/env bash
# An hf:// artifact is pinned when its job is submitted, keeps its token to itself, and says why it is refused.
. "$(dirname "$0")/../lib/agent.sh"
. /src/tests/integration/lib/folder.sh
. /src/tests/integration/lib/hub.sh
cd "$work" || exit 1
publish tiny/main/config.json settings
publish tiny/main/README.md unwanted
publish 'tiny/main/notes 1.tar.gz' unpacked-never
publish tiny/main/onnx/model.bin onnx-weights
publish tiny/main/weights.bin first
publish tiny/v1/weights.bin tagged
for kind in gated private; do
  publish $kind/main/weights.bin "$kind-weights"
  publish $kind/main/config.json settings
  touch "$hub/acme/$kind/$kind"
done

start_with_acls -dev

run() { steppe job run "${@:2}" "$1.hcl"; }
files_of() { steppe alloc logs "$(running_alloc "$1")" | paste -sd' '; }
pin_of() { steppe operator api "/v1/job/$1" | jq -r ".TaskGroups[0].Tasks[0].Artifacts[0].ModelPin$2"; }

# ---- Pins
model_job app hf://acme/tiny 'exclude = "*.md"'
lacks "the source is acted on" 'not acted on' steppe job validate app.hcl
expect "a job with a model runs" run app
until_text "with the chosen files of all pages, as they are" \
  '^config.json:settings notes 1.tar.gz:unpacked-never onnx/model.bin:onnx-weights weights.bin:first$' files_of app
expect_text "a file outside LFS has its SHA-256" "^sha256:$(sha256sum <<<settings | cut -c1-64)$" pin_of app '.Files[0].Digest'
first=$(pin_of app .Commit) alloc=$(running_alloc app)
: >hub.log
expect_text "a second run changes nothing" 'Nothing has changed' run app -detach
no_match "and reads no file again" -a 'resolve.* whole' hub.log

publish tiny/main/README.md edited
expect_text "a commit that changes no chosen file is followed" 'hf://acme/tiny has moved to [0-9a-f]{40}' run app
expect_text "in place" "^$alloc$" running_alloc app

publish tiny/main/weights.bin second
expect_text "a plan shows the file that has changed" 'Path: *"weights.bin"' steppe job plan app.hcl
expect_text "and that the task is replaced" 'forces create/destroy update' steppe job plan app.hcl
expect "the job stops" steppe job stop app
expect "and starts" steppe job start app
until_text "with the weights that it had" 'weights.bin:first$' files_of app
expect_text "a redeploy follows the branch" 'has moved to' steppe job redeploy app
until_text "to the new weights" 'weights.bin:second$' files_of app
expect "a revert" steppe job revert app 0
until_text "runs the first weights" 'weights.bin:first$' files_of app
expect_text "of the first commit" "^$first$" pin_of app .Commit

mkdir -p folder/jobs
echo 'folder { name = "site" }' >folder/cluster.hcl
sed 's/sleep 1000/sleep 1001/' app.hcl >folder/jobs/app.nomad.hcl
expect "a folder's edit of the job is applied" steppe cluster apply folder
expect_text "and keeps the pin" "^$first$" pin_of app .Commit
expect "the folder then differs in nothing" steppe cluster plan folder

in_job='type = "system"' model_job everywhere hf://acme/tiny@v1/weights.bin
expect "a system job names one file of a tag" run everywhere -detach
until_text "and gets that" '^weights.bin:tagged$' files_of everywhere

in_job=$'type = "batch"\nperiodic { crons = ["@yearly"] }' model_job yearly hf://acme/tiny@v1
expect "a periodic job is registered" run yearly
publish tiny/v1/weights.bin retagged
expect "and launched" steppe job periodic force -detach yearly
launched() { files_of "$(steppe operator api /v1/jobs | jq -r '.[] | select(.ParentID == "yearly").ID')"; }
until_text "with the weights of its registration" '^weights.bin:tagged$' launched

# ---- Refusals
is_refused() { model_job wrong "${@:3}"; refused "$1" "$2" run wrong -detach; }
is_refused "a wrong name" 'task "t": model hf://acme/tine was not looked up: there is no such model' hf://acme/tine
is_refused "a wrong revision" 'no such branch, tag or commit' hf://acme/tiny@v9
is_refused "a filter that matches nothing" 'no file matches.*The model has README.md, config.json' hf://acme/tiny 'include = "*.gguf"'
is_refused "a gated model without a token" 'the model is gated: accept its terms' hf://acme/gated
is_refused "a private one" 'private and needs the option token' hf://acme/private
publish odd/main/'${NOMAD_TOKEN}' x
is_refused "a file whose name a node would interpolate" 'is not safe for a file' hf://acme/odd
mkdir -p "$hub/acme/many/main"
touch "$hub/acme/many/main/"{1..1001}
echo 500 >"$hub/page"
is_refused "too many files" '1001 files match, at most 1000' hf://acme/many
rm "$hub/page"
model_job wrong hf://acme/tiny 'token = "hf_good"'
refused "job validate refuses a token in the job" 'keep it in a variable' steppe job validate wrong.hcl
model_job wrong hf://tiny
refused "and a source without an owner, also without an agent" 'hf://OWNER/MODEL' steppe job validate -address http://127.0.0.1:$((port + 2)) wrong.hcl
refused "none of them was registered" 'No job' steppe job status wrong

# ---- Tokens
# with_token ID SOURCE VARIABLE
with_token() {
  in_task=$'secret "hub" {\nprovider = "nomad"\npath = "'$3$'"\n}' model_job "$1" "$2" 'token = "${secret.hub.token}"'
}
set_token() { steppe var put -force "$1" "token=$2" >/dev/null; }
token_for() {
  steppe acl policy apply "$1" - <<<"namespace \"default\" { capabilities = [\"read-job\", $2] }" >/dev/null
  steppe acl token create -policy "$1" -json | jq -r .SecretID
}
with_token closed hf://acme/gated nomad/jobs/closed
refused "a token that is not there" 'no variable nomad/jobs/closed with the item "token"' run closed
set_token nomad/jobs/closed hf_revoked
refused "a revoked one" 'does not accept the token' run closed
set_token nomad/jobs/closed hf_other
refused "one without access" 'gated, and the token has no access' run closed
set_token nomad/jobs/closed $'hf_good\n'
refused "one with a line break" 'is no token' run closed
set_token nomad/jobs/closed hf_good
set_token shared/hub hf_good

planner=$(token_for planner '"plan-job", "parse-job"') submitter=$(token_for submitter '"submit-job", "parse-job"')
with_token other hf://acme/private shared/hub
: >hub.log
STEPPE_TOKEN=$planner expect_text "who may only plan does not use the job's token" 'you may not read the variable' steppe job plan closed.hcl
STEPPE_TOKEN=$submitter refused "nor does a submitter use one that the task may not read" 'nor may the task' run other
no_match "so neither has reached the Hub" -a hf_good hub.log
STEPPE_TOKEN=$submitter expect "a submitter uses the job's own" run closed -detach
until_text "and the task gets the gated model" 'weights.bin:gated-weights$' files_of closed
expect "a grant lets a job use a shared one" run other -grant
until_text "for a private model" 'weights.bin:private-weights$' files_of other

expect "the Hub has got the token" grep -aq '^hub .*resolve.*Bearer hf_good' hub.log
expect "the weights came from another origin" grep -aq '^storage .* whole' hub.log
no_match "which has not got it" -a '^storage .*Bearer' hub.log
lacks "the job does not have it" hf_good steppe job inspect closed
lacks "nor its allocation and events" hf_good steppe operator api "/v1/allocation/$(running_alloc closed)"
no_match "nor the log" hf_good agent.log

# ---- Without the Hub
kill "$hub_pid"
refused "a run says how to do without the Hub" "name the revision @$first" run app
model_job app "hf://acme/tiny@$first" 'exclude = "*.md"'
expect "and that is accepted" run app -detach
end_test
