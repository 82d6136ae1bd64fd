#!/usr/bin/env bash
# The manual: each example has a test, all links resolve, and the reference tables are current.
. "$(dirname "$0")/../lib/agent.sh"

expect "all links and anchors resolve" python3 /src/tests/integration/programs/manual_links.py /src
mkdir -p "$work/planted/docs"
printf '# Title\n[a](#title) [b](#gone) [c](docs/gone.md)\n' >"$work/planted/README.md"
printf '# Alone\n' >"$work/planted/docs/alone.md"
for finding in 'no heading #gone' 'docs/gone.md does not exist' 'alone.md: no page links'; do
  expect_text "a planted fault is found: $finding" "$finding" python3 /src/tests/integration/programs/manual_links.py "$work/planted"
done
expect "the README has at most 60 lines" test "$(wc -l </src/README.md)" -le 60
expect "the guides have at most 30,000 words" test "$(cat /src/docs/*.md | wc -w)" -le 30000

shows() { python3 /src/tests/integration/programs/manual_output.py <(echo "$1") <(echo '5d1c09e2  c1  ready  3s ago'); }
expect "shown output may differ in ids and times" shows '0be3dc00 ... ready 1m2s ago'
expect_text "but not in a word" '^not printed' shows '5d1c09e2  c1  down  3s ago'

expect "the reference tables are current" /src/tools/reference/update --check

expect_text "each key without effect has its reason" '^0$' grep -c 'NO REASON' /src/docs/reference/configuration-keys.md

here=/src/tests/integration/manual
python3 /src/tests/integration/programs/manual_blocks.py "$work/blocks" /src
while IFS=$'\t' read -r page text script; do
  [ -z "$script" ] || [ -x "$here/../$script" ] || bad "elsewhere.tsv names $script, which does not exist"
  grep -slF -- "${text#\*}" "$work/blocks/$page".*.sh >>"$work/tested"
done < <(grep -v '^#' $here/elsewhere.tsv; sed -n "s/.*\bexample \([A-Za-z-]*\) '\([^']*\)'.*/\1\t\2/p" $here/manual_*.sh)
expect "each example with commands has a test" diff <(sort -u "$work/tested") <(printf '%s\n' "$work"/blocks/*.sh | sort)
end_test
