#!/usr/bin/env bash
# No precompiled header comes from the compiler cache: one that another build directory made names that directory's files.
set -euo pipefail
. "$(dirname "$0")/../lib/verdict.sh"
cd "$(dirname "${BASH_SOURCE[0]}")/../../.."

commands=$(ninja -C build/release -t commands all | grep -e ' -emit-pch ') || { echo "FAILED: the build precompiles no header"; exit 1; }
if grep -e '/ccache ' <<<"$commands"; then
  echo "FAILED: these go through the compiler cache; make their targets with steppe_header_set (tools/rooms.cmake)"
  exit 1
fi
ok "$(wc -l <<<"$commands") precompiled headers, none through the compiler cache"
end_test
