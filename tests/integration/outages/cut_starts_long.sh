#!/usr/bin/env bash
# (long) Power cuts at all steps of an allocation's start, on a disk that loses unsynced writes, end in a right start.
exec "$(dirname "$0")/cut_starts.sh" 1
