#!/usr/bin/env bash
# Planted faults in test scripts: one that stops early fails, with each library that cleans up at exit.
. "$(dirname "$0")/../lib/agent.sh"
scripts=$(realpath "$(dirname "$0")/..")

# status_with LIBRARY LINE: prints the exit status of a script that has this line before its end.
status_with() {
  printf '. %q\nok first\n%s\nend_test\n' "$scripts/lib/$1.sh" "$2" >"$work/planted.sh"
  bash "$work/planted.sh" >/dev/null 2>&1
  echo $?
}

for library in agent image_guest; do
  for line in 'exit 1' 'exit 0' 'exit' 'echo "$misspelt"' 'if then' 'kill $$' 'expcet name true' 'bad name' \
    'skip_test' 'bad name; skip_test reason' 'on_exit true; exit 0' 'echo x | bad name' 'text=$(bad name)' 'bad name & wait'; do
    expect_text "$library: [$line] fails" '^1$' status_with $library "$line"
  done
  for line in 'false' 'skip_test reason; bad name' 'on_exit false'; do
    expect_text "$library: [$line] passes" '^0$' status_with $library "$line"
  done
done

expect_text "lacks passes if the output has no match" '^0$' status_with agent 'lacks name word echo other'
for line in 'lacks name word echo word' 'lacks name word false' 'lacks name "(" echo other'; do
  expect_text "[$line] fails" '^1$' status_with agent "$line"
done

# This covers the long scripts too, which the quick suite does not run.
for script in "$scripts"/*/*.sh; do
  [ -x "$script" ] || continue
  tail -n 1 "$script" | grep -Eq '^(end_test$|exec )' || bad "$script does not end with end_test"
  ! grep -Eq '^ *trap .* EXIT' "$script" || bad "$script replaces the exit trap: use on_exit"
done
end_test
