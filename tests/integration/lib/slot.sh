# Sourced by the tests that listen. Tests run side by side, of several checkouts too: each takes a $slot from 1 to 250 that
# no living one has, and makes its addresses of that. The forty ports from $port on are its own.
take_slot() {
  local slots=/dev/shm/steppe-test-slots n owner  # the build root shares /dev with the host
  mkdir -m 777 "$slots" 2>/dev/null || [ -d "$slots" ] || return 1
  {
    flock 9
    for n in $(shuf -i 1-250); do
      owner=$(readlink "$slots/$n") && [ -d "/proc/$owner" ] && continue
      ln -sfn $$ "$slots/$n" && echo "$n"
      return
    done
  } 9<"$slots"
  return 1
}
slot=${STEPPE_TEST_SLOT:-$(take_slot)} || { echo "none of the 250 test slots in /dev/shm could be taken"; exit 1; }
unset STEPPE_TEST_SLOT
# shellcheck disable=SC2034 # for the script that sources this
port=$((21000 + 40 * slot))  # below those that the kernel gives to connections
