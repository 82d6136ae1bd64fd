# Small jobs for the tables of scripts that use lib/site.sh.

# job_file NAME DRIVER CONFIG [LINES-OF-THE-TASK] [LINES-OF-THE-GROUP]: writes NAME.hcl. Its task "t" gets one attempt.
job_file() {
  cat >"$1.hcl" <<HCL
job "$1" {
  group "g" {
    restart { attempts = 0 }
    reschedule {
      attempts  = 0
      unlimited = false
    }
    ephemeral_disk { size = 110 }
    ${5:-}
    task "t" {
      driver = "$2"
      config {
        $3
      }
      resources { memory = ${memory:-32} }
      ${4:-}
    }
  }
}
HCL
}
submit() { job_file "$@"; must steppe job run -detach "$1.hcl"; }

# shell SCRIPT, container SCRIPT: the CONFIG that runs it.
shell() { printf 'command = "/bin/sh"\nargs = ["-c", %s]\n' "$(jq -n --arg script "$1" '$script')"; }
container() { printf 'image = "busybox"\n%s\n' "$(shell "$1")"; }
# template TEXT [DESTINATION] [LINES]
template() { printf 'template {\ndata = <<EOT\n%s\nEOT\ndestination = "%s"\nsplay = "0s"\n%s\n}\n' "$1" "${2:-local/out}" "${3:-}"; }

alloc_of() { query "job/$1/allocations" 'max_by(.CreateIndex).ID'; }
output_of() {
  local id
  id=$(alloc_of "$1")
  api "client/fs/cat/$id?path=alloc/logs/t.stdout.0"
  api "client/fs/cat/$id?path=alloc/logs/t.stderr.0"
}
conditions_of() { query "conditions?job_id=$1" '.Conditions[] | "\(.Kind): \(.Cause) \(.NextStep)"'; }

# token_with NAME RULES: prints the secret of a new token.
token_with() {
  must steppe acl policy apply "$1" - <<<"$2"
  api acl/token -d "{\"Type\": \"client\", \"Policies\": [\"$1\"]}" | jq -r .SecretID
}
put_key() { must on s1 curl -sSf -X PUT -H "X-Consul-Token: $CONSUL_HTTP_TOKEN" -d "$2" "$CONSUL_HTTP_ADDR/v1/kv/$1"; }
