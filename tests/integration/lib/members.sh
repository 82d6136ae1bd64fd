# Looks at members, for the scripts of lib/site.sh.

# member NAME JQ-FILTER; node_field NAME FIELD
member() { query cluster/members ".[] | select(.Name == \"$1\") | $2"; }
node_field() { query nodes ".[] | select(.Name == \"$1\").$2"; }
voters() { query operator/raft/configuration '[.Servers[] | select(.Voter).Node | rtrimstr(".global")] | sort | join(" ")'; }
conditions() { api 'conditions?pending=true'; }
answers() { steppe node meta read -node-id "$(node_id "$1")"; }
# certificate_of HOST: prints the names that its API shows.
# shellcheck disable=SC2154 # lib/site.sh sets address
certificate_of() { openssl s_client -connect "${address[$1]}:4646" </dev/null 2>/dev/null | openssl x509 -noout -ext subjectAltName; }
