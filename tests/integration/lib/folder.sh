# Sourced after lib/agent.sh by the tests of `cluster export`, `plan` and `apply`.
# shellcheck disable=SC2154 # lib/agent.sh sets work
cd "$work" || exit 1

bootstrap_acls() {
  until_text "ACLs are bootstrapped" '"SecretID"' steppe acl bootstrap -json || exit 1
  STEPPE_TOKEN=$(jq -r .SecretID "$work/out")
  export STEPPE_TOKEN
  until_text "the node is ready" ' ready' steppe node status || exit 1
}

# start_with_acls ARGUMENT...: start_agent would ask without a token.
start_with_acls() {
  unset STEPPE_TOKEN
  echo 'acl { enabled = true }' >"$work/acl.hcl"
  "$bin/steppe" agent -http-port "$port" -config "$work/acl.hcl" "$@" >>"$work/agent.log" 2>&1 </dev/null &
  # shellcheck disable=SC2034 # lib/agent.sh stops it
  agent_pid=$!
  bootstrap_acls
}

# job_text NAME [JOB-LINES [GROUP-LINES [TASK-LINES]]]: its task runs $run.
job_text() {
  cat <<HCL
job "$1" {
  ${2:-}
  group "g" {
    $([[ ${2:-} == *batch* ]] || echo 'update { min_healthy_time = "100ms" }')
    ephemeral_disk { size = 10 }
    ${3:-}
    task "t" {
      driver = "raw_exec"
      config {
        command = "/bin/sh"
        args    = ["-c", "${run:-exec sleep 900}"]
      }
      logs {
        max_files     = 1
        max_file_size = 1
      }
      resources {
        cpu    = 10
        memory = 32
      }
      ${4:-}
    }
  }
}
HCL
}

# job_field JOB FILTER [NAMESPACE]
job_field() { steppe operator api "/v1/job/$1?namespace=${3:-default}" | jq -r "$2"; }

# token_for NAME RULES
token_for() {
  steppe acl policy apply "$1" - <<<"$2" >/dev/null && steppe acl token create -policy "$1" -json | jq -r .SecretID
}

# said NAME PATTERN: the output of the last check's command also matches this.
said() { if grep -Eq -- "$2" "$work/out"; then ok "$1"; else bad "$1: no \"$2\" in:"; cat "$work/out"; fi; }
never_said() { if grep -E -- "$2" "$work/out"; then bad "$1"; else ok "$1"; fi; }
