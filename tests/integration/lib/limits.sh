# For the scripts that take the limits of docs/reference/limits.md to their maximum. Sourced after the harness.
# shellcheck disable=SC2154 # lib/agent.sh sets work

# limit CONSTANT: its value in the source, for a row of tools/reference/limits.txt.
limit() { python3 -B /src/tools/reference/limits.py "$1" || bad "the limit $1 is known"; }

# letters COUNT [LETTER]
letters() { head -c "$1" /dev/zero | tr '\0' "${2:-a}"; }

# padded BYTES BEFORE AFTER: the two texts, with as many letters between them as make up that size.
padded() { printf '%s%s%s' "$2" "$(letters $(($1 - ${#2} - ${#3})))" "$3"; }

# send_each METHOD: each line of the input is a URL, a space and a body. Prints how often each status was the answer.
send_each() {
  jq -Rr --arg method "$1" 'index(" ") as $at | "next\nrequest = \($method)\nurl = \(.[:$at] | tojson)\n" +
    "data = \(.[$at + 1:] | tojson)\noutput = /dev/null\nwrite-out = \"%{http_code}\\n\"\nmax-time = 120"' |
    tail -n +2 | curl --no-progress-meter --parallel --parallel-immediate --parallel-max 32 -K - | sort | uniq -c | xargs
}
