# Types on a serial console whose input is the pipe $work/NAME/keys, and whose output is $work/NAME/console.
# shellcheck disable=SC2154 # lib/agent.sh sets work

shown_since() { tail -c "+$(($2 + 1))" "$work/$1/console" | tr -d '\r'; }
has_shown() { shown_since "$1" "$2" | tee "$work/answer"; grep -Eaq -- "$3" "$work/answer"; }

# types NAME LINE PATTERN: waits until the answer matches, and leaves it in $work/answer.
types() {
  local before
  before=$(stat -c %s "$work/$1/console")
  echo "$2" >"$work/$1/keys"
  await has_shown "$1" "$before" "$3"
}

# answers WHAT NAME LINE PATTERN
answers() { types "${@:2}"; ok "$1"; }
page_of() { types "$1" show '^Problem'; cat "$work/answer"; }
shown_token() { sed -n "s/.*administrator's token: //p" "$work/answer"; }
