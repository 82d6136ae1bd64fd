#!/usr/bin/env bash
# Every row of steady.sh. (long)
exec "$(dirname "$0")/steady.sh" --all
