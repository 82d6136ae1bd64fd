# Follows the next steps of conditions, for the scripts of lib/site.sh. SUBJECT is as health prints it: "job db".
# shellcheck disable=SC2154 # lib/agent.sh sets bin

# condition KIND SUBJECT
condition() {
  api 'conditions?namespace=*&pending=true' |
    jq -e --arg kind "$1" --arg subject "$2" 'first(.Conditions[] | select(.Kind == $kind and .Subject == $subject)) // false'
}
# step KIND SUBJECT COMMAND: the first part of its advice whose arguments begin so.
step() {
  condition "$1" "$2" | jq -e --arg name "$3" 'first(.Advice[] | select(.Command.Args // [] | join(" ") | startswith($name))) // false'
}

# pasted KIND SUBJECT COMMAND [PLACEHOLDER VALUE]: gives the printed line to a shell.
pasted() {
  local line
  line=$(step "$@" | jq -er .Text) && PATH=$bin:$PATH timeout 100 bash -c "${line/${4:-}/${5:-}}" </dev/null
}
# pressed KIND SUBJECT COMMAND: makes the call of its button.
pressed() {
  local call
  call=$(step "$@" | jq -e .Command.Call) &&
    api "$(jq -r '.Path[4:]' <<<"$call")" --fail-with-body -X "$(jq -r .Method <<<"$call")" -d "$(jq -r .Body <<<"$call")"
}

# ends_when pasted|pressed KIND SUBJECT COMMAND [PLACEHOLDER VALUE]: with $by_button, each step that has one is pressed.
ends_when() {
  await step "${@:2}"
  if [ -n "${by_button:-}" ] && step "${@:2}" | jq -e .Command.Call >/dev/null; then set -- pressed "${@:2}"; fi
  expect "$2: $4 is $1" "$@"
  until_text "and the condition ends" '^false$' condition "$2" "$3"
}
