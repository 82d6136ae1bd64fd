#!/usr/bin/env bash
# The node deletes only what it has made, and fetches from services of its own catalogue.
# shellcheck source=tests/integration/lib/container.sh
. /src/tests/integration/lib/container.sh
shell() { printf 'command = "/bin/sh"\nargs = ["-c", %s]\n' "$(jq -n --arg text "$1" '$text')"; }
configure
printf 'plugin "raw_exec" {\n  config { enabled = true }\n}\n' >>"$work/agent.hcl"
start_node

mkdir "$work/photos"
echo precious >"$work/photos/one"
driver=raw_exec job backup "$(shell "mkdir local/src && mount --bind $work/photos local/src && echo bound")"
prints "a task leaves a mount in its directory" backup '^bound$'
until_text "and ends" '^complete$' status_of backup
alloc=$(alloc_of backup)
steppe operator api -X PUT /v1/client/gc </dev/null
until_text "the allocation is collected" 'No such file' ls "$data/alloc/$alloc"
expect_text "the bound directory is whole" '^precious$' cat "$work/photos/one"

git() { command git -C "$work/repos/app" -c user.name=test -c user.email=test@example.org "$@" >/dev/null 2>&1; }
mkdir -p "$work/repos/app/uploads"
touch "$work/repos/app/uploads/.gitkeep" "$work/repos/app/old"
git init && git add . && git commit -m one
"$(command git --exec-path)/git-daemon" --export-all --base-path="$work/repos" --listen=127.0.0.1 &
started+=($!)
until_text "git is served" HEAD command git -C / ls-remote git://127.0.0.1/app >/dev/null
register() { get -f -X PUT -d "{\"Name\":\"$1\",\"Address\":\"127.0.0.1\"}" 127.0.0.1:8500/v1/agent/service/register; }
expect "the service is registered" register git

site() {
  driver=raw_exec write_job site "$(shell "cd local/app; touch uploads/$1; echo \$(ls . uploads); exec sleep 1000")" '
    artifact {
      source      = "git::git://git.service.consul/app"
      destination = "local/app"
    }' 'ephemeral_disk { sticky = true }'
  sed -i 's/"batch"/"service"/' "$work/site.hcl"
  steppe job run -detach "$work/site.hcl" >/dev/null
}
site first
prints "a repository is cloned from a service's name" site '^\.: old uploads uploads: first$'
git mv old new && git commit -m two
site second
prints "the next checkout replaces its own files and keeps the task's" site '^\.: new uploads uploads: first second$'
steppe job stop -detach site >/dev/null
end_test
