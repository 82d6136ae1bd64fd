# Starts a site for guests that take hardware settings. Their medium has the kernel argument pcie_aspm=off.
# shellcheck disable=SC2154 # the libraries set the variables
. /src/tests/integration/lib/site_images.sh
medium_block='boot { arguments = { pcie_aspm = "off" } }'
[ $$ = 1 ] || printf 'version = 1\n%s\n' "$medium_block" >/tmp/steppe-medium.hcl
site_image tuned -var version=0.1.0 -var zram=true -disk 1GiB -config /tmp/steppe-medium.hcl
. /src/tests/integration/lib/site_machines.sh
# shellcheck disable=SC2034 # lib/site.sh reads it
server_settings='heartbeat_grace = "45s"'

profile() { steppe machine profile "$@"; }
boots_of() { console "$1" | grep -ac '^steppe: Steppe '; }
inside() { steppe machine debug -node "$1" sh -c "$2" </dev/null; }
own_arguments() { inside "$1" 'cat /proc/cmdline' | sed 's/.*vsyscall=none *//; s/ *steppe.boot_partition.*//'; }

# flash MACHINE: gives it a disk with the image and a steppe.hcl.
flash() {
  add_flashed "$1" tuned
  printf 'version = 1\nidentity { hostname = "%s" }\njoin { token = "%s" }\n%s\n' \
    "$1" "$(join_token client)" "$medium_block" >"$1/steppe.hcl"
  must mcopy -o -i "$1/disk@@1M" "$1/steppe.hcl" ::
}

# write_profile BLOCKS [ROLLOUT-SETTINGS]: writes cures.hcl.
write_profile() {
  printf 'profile "cures" {\n  rollout {\n    soak = "1s"\n    trial = "3m"\n    %s\n  }\n}\n%s\n' "${2:-}" "$1" >cures.hcl
}

form_cluster s1
