# The agent of `tools/run --host`, and what it leaves behind when it is killed.
# shellcheck disable=SC2154 # tools/demo/processes.sh sets the variables
agent_alive() { alive agent 'steppe agent'; }

start_agent() {
  agent_alive && return 0
  end_left_behind '== '
  say "agent"
  launch agent "/src/$tree/bin/steppe" agent -dev -acl-enabled -http-port "$port"
  for _ in $(seq 300); do
    agent_alive && NOMAD_TOKEN='' steppe acl bootstrap "$state/admin.token" >/dev/null 2>&1
    # Noted before the first job: where its tasks can be found should it be killed.
    if agent_alive && steppe node status 2>/dev/null | grep -q ready; then
      steppe operator api /v1/agent/self | sdk jq -r .config.DataDir >"$state/agent.data"
      return 0
    fi
    [ -d "/proc/$(cat "$state/agent.pid")" ] || break
    sleep 0.2
  done
  tail -n 30 "$state/agent.log"; die "the agent did not come up"
}

# Tasks outlive an agent that was killed. Its data directory has a name drawn for it, below the /tmp of its own run of the
# build root: an executor that holds a file of its run directory came from that agent, and so did what sees the directory.
data_dir() {
  local data; data=$(cat "$state/agent.data" 2>/dev/null)
  case $data in /tmp/steppe-dev-*) [ -d "$data" ] || printf '%s' "$data" ;; esac
}
# Lines "PID ATTEMPT"; without an attempt for the DNS process, and for what an executor of no control group started.
left_behind() {
  local data process id; data=$(data_dir); [ -n "$data" ] || return 0
  for process in /proc/[0-9]*; do
    id=
    case $(tr '\0' ' ' <"$process/cmdline") in
      steppe-executor:*) id=$(find "$process/fd" -lname "*/${data##*/}/run/*" -printf '%l\n' -quit | sed "s,.*/${data##*/}/run/,,; s,/.*,,") ;;
    esac
    if [ -n "$id" ] || [ -d "$process/root$data" ]; then printf '%s %s\n' "${process#/proc/}" "$id"; fi
  done 2>/dev/null
}
count_left_tasks() { left_behind | awk 'NF == 2' | wc -l; }
end_left_behind() {
  local left pid id group groups='' count=0 tasks
  left=$(left_behind) tasks=$(count_left_tasks)
  if [ -n "$left" ]; then
    while read -r pid id; do
      [ -z "$id" ] || groups+=" $(find /sys/fs/cgroup -depth -type d -path "*steppe.slice/$id*" 2>/dev/null | tr '\n' ' ')"
    done <<<"$left"
    for group in $groups; do [ -e "$group/cgroup.kill" ] && echo 1 >"$group/cgroup.kill"; done 2>/dev/null
    while read -r pid id; do kill -KILL "$pid"; done <<<"$left" 2>/dev/null
    for _ in $(seq 100); do [ -z "$(left_behind)" ] && break; sleep 0.1; done
    [ -z "$(left_behind)" ] || die "of an agent that died there are processes that do not end: $(left_behind | cut -d' ' -f1 | tr '\n' ' ')"
    for group in $groups; do
      for _ in $(seq 50); do rmdir "$group" 2>/dev/null && count=$((count + 1)); [ -d "$group" ] || break; sleep 0.1; done
    done
    printf '%sended what an agent left that died (tasks: %d, control groups: %d)\n' "$1" "$tasks" "$count"
  fi
  rm -f "$state/agent.data"
}
