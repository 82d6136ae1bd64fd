#!/usr/bin/env bash
# (long) The generic arm64 disk under U-Boot's UEFI, which cannot rename: a good and a bad image, power cuts, bad arguments.
# shellcheck disable=SC2034 # lib/site_boards.sh reads it
medium=raw
. /src/tests/integration/lib/site_boards.sh

start_board
rolls_out_good_image
expect_text "the boot loader could not count the tries" 'Failed to rename' console m1
falls_back_from_bad_image

write_profile 'arguments = { mem = "96M" }'
steppe machine profile apply board.hcl >applied 2>&1 && bad "a profile with bad kernel arguments fails"
expect_text "bad arguments get one start" '^1$' times_shown 'steppe: cannot boot'
expect_text "the machine comes back, and the command names them" 'did not come up with the kernel arguments' cat applied
end_test
