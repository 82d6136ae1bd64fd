#!/usr/bin/env bash
# Which files the lint takes as changed, and which commits tools/tidy/lint-base may name.
. "$(dirname "$0")/../lib/agent.sh"
cd "$work" || exit 1
touch agent.log

commit() { git add -A && git -c user.name=test -c user.email=test@example.org commit -qm "$1"; }
changed() { /src/tools/tidy/changed | sort | paste -sd' '; }

git init -q -b main
mkdir -p tools/tidy room
for name in moved included edited removed; do seq -f "int ${name}_%g;" 10 >$name.cc; done
echo true | tee same.sh >script.sh
commit landed
git update-ref refs/remotes/origin/main HEAD
git rev-parse HEAD >tools/tidy/lint-base

git mv moved.cc edited.cc room/
git rm -q removed.cc
sed -i '1i #include <map>\n' included.cc room/*.cc
sed -i '$d' room/edited.cc
echo false >>script.sh
commit private
echo 'int untracked;' >new.h
expect_text "edits and new files count, moves and include lines do not" '^new.h room/edited.cc script.sh$' changed

git rev-parse HEAD >tools/tidy/lint-base
expect_text "a commit that has not landed is refused" 'has not landed' changed
echo HEAD >tools/tidy/lint-base
expect_text "and so is a name that can move" 'not the full id' changed
printf '%040d\n' 1 >tools/tidy/lint-base
expect_text "without the commit, all files count" '^included.cc new.h room/edited.cc room/moved.cc same.sh script.sh$' changed
end_test
