#!/usr/bin/env bash
# The manual: the commands of the getting-started page work, all links resolve, and the reference tables are current.
. "$(dirname "$0")/../lib/agent.sh"

expect "all links and anchors resolve" python3 /src/tests/integration/programs/manual_links.py /src
mkdir -p "$work/planted/docs"
printf '# Title\n[a](#title) [b](#gone) [c](docs/gone.md)\n' >"$work/planted/README.md"
printf '# Alone\n' >"$work/planted/docs/alone.md"
for finding in 'no heading #gone' 'docs/gone.md does not exist' 'alone.md: no page links'; do
  expect_text "a planted fault is found: $finding" "$finding" python3 /src/tests/integration/programs/manual_links.py "$work/planted"
done
expect "the README has at most 120 lines" test "$(wc -l </src/README.md)" -le 120
expect "the reference tables are current" /src/tools/reference/update --check

expect_text "each key without effect has its reason" '^0$' grep -c 'NO REASON' /src/docs/reference/configuration-keys.md

commands_of() { grep -E '^    (steppe|curl) ' "$1" | sed 's/ *#.*//; s/^ *//'; }
commands_of /src/docs/getting-started.md >"$work/commands"
expect "the page has its commands" test "$(wc -l <"$work/commands")" -ge 9
commands_of /src/README.md | grep -vxFf "$work/commands" >"$work/only-readme"
expect "the README's commands are among them" diff /dev/null "$work/only-readme"

# Runs a line of the page as it is, except for the port.
as_written() { (cd "$work" && PATH=$bin:$PATH bash -c "${1//4646/$port}" </dev/null); }
start_agent -dev
while read -r -u 8 line; do
  want=0
  case $line in
    "steppe node status") answer='ready' ;;
    "steppe job init "*) answer='Example job file written' ;;
    "steppe job validate "*) answer='Job validation successful' ;;
    "steppe job plan "*) want=1 answer='All tasks successfully allocated' ;;
    "steppe job run "* | "steppe job stop "*) answer='finished with status "complete"' ;;
    "steppe job status "*) answer='^Status +=' ;;
    "steppe alloc logs "*) until_text "$line" 'listens on [0-9]+: hello from' as_written "$line"; continue ;;
    "curl "*) answer='"Name": "example"' ;;
    *) bad "this test does not know \"$line\""; continue ;;
  esac
  as_written "$line" >"$work/out" 2>&1; code=$?
  if [ $code = $want ] && grep -Eq -- "$answer" "$work/out"; then ok "$line"; else bad "$line (exit code $code)"; cat "$work/out"; fi
done 8<"$work/commands"

# The backup commands of the disaster recovery page.
while read -r -u 8 line; do
  expect_text "$line" 'State file written to backup.snap|Snapshot Restored' as_written "$line"
done 8< <(commands_of <(sed 's|sudo ||' /src/docs/disaster-recovery.md) | grep -E 'snapshot (save|restore) backup.snap$')
end_test
