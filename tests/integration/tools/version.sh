#!/usr/bin/env bash
# A release shows its number, and any other build its commit too.
. "$(dirname "$0")/../lib/agent.sh"
cd "$work" || exit 1
touch agent.log

release=$(sed -n 's/^project(steppe VERSION \([0-9.]*\).*/\1/p' /src/CMakeLists.txt)
stamped() { sed -n 's/.*return "\(.*\)";.*/\1/p' "$1"; }
expect "the program shows the build's version" grep -F "Steppe v$(stamped "$bin/../agent/main/stamp.cc") (" <(steppe version)
expect "the OS image has the release's" grep -F "default = \"$release\"" /src/image/steppe.hcl
expect "and so has the changelog" grep -xF "## $release" /src/CHANGELOG.md

version_of() { cmake "-DSOURCES=$work/$1" -DRELEASE=1.2.3 "-DOUTPUT=$work/stamp.cc" -P "$1/tools/stamp.cmake" && stamped stamp.cc; }
in_clone() { git -C clone -c user.name=test -c user.email=test@example.org "$@"; }
version_of_archive() { in_clone archive --prefix=archive/ HEAD | tar -x && version_of archive; }

mkdir -p clone/{tools,agent}
cp /src/tools/stamp.cmake clone/tools
cp /src/.gitattributes clone
expect_text "plain sources have no commit" '^1.2.3\+unknown$' version_of clone

in_clone init -q
in_clone add -A
in_clone commit -qm first
in_clone tag v1.2.30
commit=$(in_clone rev-parse HEAD | cut -c1-8)
expect_text "a commit without the release's tag is shown" "^1.2.3\+g$commit$" version_of clone
expect_text "also from an archive" "^1.2.3\+g$commit$" version_of_archive

in_clone tag v1.2.3
touch clone/notes.txt
expect_text "the tagged commit is the release" '^1.2.3$' version_of clone
expect_text "also from an archive" '^1.2.3$' version_of_archive
touch clone/agent/new.cc
expect_text "changed sources are not" "^1.2.3\+g$commit.modified$" version_of clone
end_test
