# Sourced by the tools that compile.

# show_progress LOG: appends Ninja's output, on standard input, to LOG. A terminal sees each step in place, and any
# other reader gets a line every half minute.
show_progress() {
  local line began=$SECONDS shown=$SECONDS step='^\[([0-9]+)/([0-9]+)\]' text
  while IFS= read -r line || [ -n "$line" ]; do
    printf '%s\n' "$line" >>"$1"
    [[ $line =~ $step ]] || continue

    text="   compiling: step ${BASH_REMATCH[1]} of ${BASH_REMATCH[2]}, $((SECONDS - began)) s"
    if [ -t 1 ]; then
      printf '\r\033[K%s' "$text"
    elif [ $((SECONDS - shown)) -ge "${STEPPE_PROGRESS_SECONDS:-30}" ]; then
      printf '%s\n' "$text"
      shown=$SECONDS
    fi
  done
  [ ! -t 1 ] || printf '\r\033[K'
}
