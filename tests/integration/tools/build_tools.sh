#!/usr/bin/env bash
# What a build relies on: its progress, the choice of a mirror, a compile command for every file, and its own headers.
. "$(dirname "$0")/../lib/agent.sh"
. /src/tools/progress.sh
touch "$work/agent.log"

steps() { printf '[1/2] one\nerror: two' | STEPPE_PROGRESS_SECONDS=0 show_progress "$work/build.log"; }
expect_text "progress is shown without a terminal" 'step 1 of 2' steps
expect_text "the log has the rest" '^error: two$' cat "$work/build.log"

# This host has no apt settings. The command only prints the address.
mirror() { STEPPE_DEBIAN_MIRROR=$1 unshare --mount sh -c 'mount -t tmpfs tmpfs /etc/apt && /src/tools/sdk/sdk mirror'; }
expect_text "without a Debian archive, the error names the variable" 'set STEPPE_DEBIAN_MIRROR' mirror ''
expect_text "which names the mirror" '^http://127.0.0.1/debian$' mirror http://127.0.0.1/debian
expect_text "and must be a URL" 'is not a URL' mirror debian

compiles() {
  local words
  mapfile -t words < <(jq -r ".[] | select(.file == \"/src/$1\").arguments[]" /src/build/compile_commands.json)
  "${words[@]}" -fsyntax-only -Wno-unused-command-line-argument
}
expect "the compile commands are written" /src/tools/tidy/compile_commands.py
expect "a part of a unity file has one" compiles init/upgrade/version.cc
expect "and so has a header without a source file" compiles agent/scheduler/arithmetic/multiversion.h

# A cached precompiled header would name the files of another build directory. Use steppe_header_set (tools/rooms.cmake).
ninja -C /src/build/release -t commands all | grep -e ' -emit-pch ' >"$work/header-commands"
expect "the build precompiles headers" test -s "$work/header-commands"
no_match "none of them goes through the compiler cache" -e '/ccache ' "$work/header-commands"
end_test
