#!/usr/bin/env bash
# (long) Compose projects at the maximum of each limit are read and run, and one more is refused.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/limits.sh
disk_size=16G client_settings=$'memory_total_mb = 100000\ndisk_total_mb = 1000000\ndisk_free_mb = 1000000' form_cluster s1
small='image: "busybox:1", stop_signal: SIGKILL'
idle="$small, command: sleep 9999"

# project NAME: changes to its folder.
project() { mkdir -p "$work/$1" && cd "$work/$1" || exit 1; }
# lines COUNT FORMAT: each @ in it is the line's number.
lines() { awk -v count="$1" -v text="$2" 'BEGIN { for (n = 1; n <= count; n++) { line = text; gsub("@", n, line); print line } }'; }
# fill_up FILE BYTES: adds a comment.
fill_up() { padded $(($2 - $(stat -c %s "$1"))) '#' $'\n' >>"$1"; }
inside() { steppe compose exec -T "$1" sh -c "$2" </dev/null; }
convert() { steppe compose convert >job.hcl; }
# pasted: sends the project as the web UI does, and prints the status and the beginning of the answer.
pasted() {
  touch .env
  jq -n --rawfile compose compose.yaml --rawfile env .env '{Compose: $compose, Env: $env, Name: "pasted"}' |
    api compose/convert --data-binary @- -o answer -w '%{http_code} '
  head -c 400 answer
}

file_bytes=$(limit kMaxFileSize) entries=$(limit kMaxEntries) words=$(limit kMaxWords)
project large
large() {
  echo "services:"$'\n'"  a: {$small, command: \"sh -c 'echo \$\$# >/words; exec sleep 9999' $(lines $(($2 - 3)) w@ | xargs)\", environment: {"
  lines "$1" "    V@: $(letters $((file_bytes / entries - 20))),"
  echo '  }}'
}
large $((entries + 1)) 5 >compose.yaml
refused "one entry too many is refused" "environment: it has more than $entries entries" convert
large 1 $((words + 1)) >compose.yaml
refused "and one word" "a command can have $words words" convert
large "$entries" "$words" >compose.yaml
fill_up compose.yaml "$file_bytes"
touch .env
fill_up .env "$file_bytes"
expect_text "the web UI takes the largest files" '^200 ' pasted
expect "they run" steppe compose up
expect_text "with all entries and words" "^$entries $((words - 4))\$" inside a 'echo $(env | grep -c ^V) $(cat /words)'
must steppe compose down
echo >>compose.yaml
refused "one more byte is refused" 'compose.yaml.* (1 MiB|1048576)' convert
expect_text "also in the web UI" '^400 compose.yaml is larger than 1 MiB' pasted

levels=$(limit kMaxYamlDepth)
project deep
deep() { echo "services: {a: {$idle}}"$'\n'"x-deep: $(letters "$1" '[')$(letters "$1" ']')" >compose.yaml; }
deep "$levels"
expect "the most levels are read" convert
deep $((levels + 1))
refused "and no more" "more than $levels levels" convert

# An anchor is a copy too.
tree_mib=$(($(limit kMaxTreeBytes) >> 20))
project aliases
aliases() { echo "x-text: &a $(letters $((1 << 19)))"$'\n'"services: {a: {$idle, labels: {$(lines "$1" 'l@: *a,' | tr '\n' ' ')}}}" >compose.yaml; }
aliases $((2 * tree_mib - 3))
expect "the largest tree is read" sh -c "$bin/steppe compose config >resolved.yaml"
aliases $((2 * tree_mib + 1))
refused "a larger one is not read" "more than $tree_mib MiB" convert

# A label is in the job, and in its text.
job_bytes=$(limit 'job()')
labelled() { echo "x-text: &a $(letters $(($1 / 32)))"$'\n'"services: {a: {$idle, labels: {$(lines 16 'l@: *a,' | tr '\n' ' ')}}}" >compose.yaml; }
labelled "$job_bytes"
refused "a job that is too large is refused" "larger than $job_bytes bytes" steppe compose up
labelled $((job_bytes - 8192))
expect "the largest runs" steppe compose up
must steppe compose down

files=$(limit kMaxFilesRead) chain=$(limit kMaxChain)
project included
included() {
  for n in $(seq "$1"); do echo "services: {a: {$idle, labels: {l$n: v}}}" >"$n.yaml"; done
  { echo include:; lines "$1" '- @.yaml'; } >compose.yaml
}
included "$files"
expect_text "the most files are included" "\"l$files\"" steppe compose convert
included $((files + 1))
refused "and no more" "more than $files files" convert

# chained COUNT TEXT: each file names the next one, for which NEXT stands.
chained() {
  for n in $(seq 0 $(($1 - 1))); do echo "${2/NEXT/$((n + 1)).yaml}" >"$n.yaml"; done
  echo "services: {a: {$idle}}" >"$1.yaml"
  mv 0.yaml compose.yaml
}
for link in 'include: [NEXT]' 'services: {a: {extends: {file: NEXT, service: a}}}'; do
  chained "$chain" "$link"
  expect "the longest chain is read: $link" convert
  chained $((chain + 1)) "$link"
  refused "and no longer one" "more than $chain" convert
done

read_bytes=$(limit kMaxPastedBytesRead) route_bytes=$(limit kMaxPastedRouteBytes)
project repeated
# The project reads compose.yaml twice, and .env once for itself.
repeated() {
  { echo services:; lines "$1" "  s@: {$idle, env_file: .env}"; } >compose.yaml
  : >.env
  fill_up compose.yaml $((file_bytes / 2))
  fill_up .env "$file_bytes"
}
repeated $((read_bytes / file_bytes - 2))
expect_text "the web UI reads its most bytes" '^200 ' pasted
repeated $((read_bytes / file_bytes - 1))
expect_text "and leaves more to the command" '^400 .*too large.*steppe compose up' pasted
expect "which reads them" convert

project routed
# routed BYTES: each service has a tag of 8 KiB, and the first has BYTES more.
routed() {
  echo services:
  for n in $(seq $((route_bytes >> 13))); do
    echo "  s$n: {$idle, expose: [80], labels: [$(padded $((8192 + (n == 1 ? $1 : 0))) traefik.docker.network= '')]}"
  done
}
routed 0 >compose.yaml
expect_text "the web UI takes its most labels for routes" '^200 ' pasted
routed 1 >compose.yaml
expect_text "and leaves more to the command" "^400 .*more than $((route_bytes >> 10)) KiB" pasted

ports=$(limit kMaxPortsInRange)
project range
range() { echo "services: {a: {$small, command: httpd -f -h /etc -p $1, ports: [\"10001-$1:10001-$1\", \"10001-$1:10001-$1/udp\"]}}" >compose.yaml; }
range $((10001 + ports))
refused "a range with a port too many is refused" "a range can have $ports ports" convert
range $((10000 + ports))
expect "the largest runs" steppe compose up
until_text "and its last port answers" localhost curl -sS -m 10 "${address[s1]}:$((10000 + ports))/hosts"
must steppe compose down

# The names count too.
private_bytes=$(limit kMaxVariableBytes)
project private
echo "services: {a: {$idle, secrets: [s], environment: {V: '\${V}'}}}"$'\n''secrets: {s: {file: s.txt}}' >compose.yaml
echo "V='$(letters $((private_bytes / 2)) '"')'" >.env
letters $((private_bytes / 2)) >s.txt
refused "too much of secrets and private values is refused" "more than $((private_bytes >> 10)) KiB" convert
truncate -s -32 s.txt
expect "the most runs" steppe compose up
expect_text "and arrives" "^$((private_bytes / 2)) $((private_bytes / 2 - 32))\$" inside a 'echo ${#V} $(wc -c </run/secrets/s)'
must steppe compose down

most=$(limit kMaxServices)
project many
echo "services: {base: {$small, command: httpd -f -h /run/secrets}}" >base.yaml
# many [SECTION]: that section has one entry too many.
many() {
  local -A entry=([volumes]='{}' [networks]='{}' [secrets]='{file: secret}' [configs]='{content: config@}'
    [services]='{extends: {file: base.yaml, service: base}, volumes: ["n@:/data"], networks: [n1, m@], secrets: [n@], configs: [n@]}')
  for section in "${!entry[@]}"; do
    echo "$section:"
    lines "$most" "  n@: ${entry[$section]}" | sed 's/n1, m1]/n1]/; s/, m/, n/'
    [ "$section" != "${1:-}" ] || echo '  more: {}'
  done >compose.yaml
}
echo sesame >secret
for one in services volumes networks secrets configs; do
  many $one
  refused "one of the $one too many is refused" "$one: it has more than $most entries" convert
done
many
expect "the most of each run" steppe compose up
expect_text "the last service has its config, and reaches the first" "^config$most sesame\$" inside "n$most" "echo \$(cat /n$most) \$(wget -qO- n1/n1)"
expect "and they stop" steppe compose down
end_test
