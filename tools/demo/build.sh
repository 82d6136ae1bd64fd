# Builds the programs and the OS image for tools/run, and the `steppe` for the user's shell.
# shellcheck disable=SC2154 # tools/demo/processes.sh sets the variables
. tools/progress.sh

# build [TARGET...]
build() {
  local log=$state/build.log
  rm -rf "$site_tree"
  tree=$built_tree
  export STEPPE_SDK_PART=all

  [ -e "$tree/build.ninja" ] || say "the first time takes about half an hour on 2 cores, downloads about 1 GB and needs 8 GB of disk"
  say "build root"
  tools/sdk/sdk make || die "the build root could not be made"

  say "build (log: $log)"
  sdk cmake --preset release -B "/src/$tree" >"$log" 2>&1 || { tail -n 30 "$log"; die "cmake failed"; }
  sdk ninja -C "$tree" -j "${STEPPE_JOBS:-$(nproc)}" steppe{,-executor,-portable} hello-service "$@" 2>&1 |
    show_progress "$log" || { tail -n 60 "$log"; die "the build failed"; }
}

# build_image FOLDER [OPTION...]: machines take only images that have the same key, so the key is kept.
build_image() {
  local key=$state/keys/image
  mkdir -p "$state/keys"
  [ -s "$key.key" ] || sdk "$tree/bin/steppe-image" keygen "$key" >/dev/null || die "no key could be made as $key"

  rm -rf "$1"
  mkdir "$1"
  sdk "$tree/bin/steppe-image" build image/steppe.hcl -var "bin=/src/$tree/bin" -var compression=fast -sign "$key" \
    -o "$@" >"$1/log" 2>&1 || { tail -n 30 "$1/log"; die "the image could not be built"; }
}

image_inputs() {
  sha256sum "$state/keys/image.key" "$tree"/bin/steppe{,-executor,-image,-init,-node} image/steppe.{hcl,lock} \
    tools/sdk/packages.lock 2>&1
}

# The image that new machines start from. The same inputs would give the same bytes.
build_first_image() {
  [ "$(image_inputs)" != "$(cat "$state/image/from" 2>/dev/null)" ] || return 0
  say "image"
  build_image "$state/image" -disk 1GiB
  grep -E 'MiB,' "$state/image/log"
  image_inputs >"$state/image/from"
}

# write_command PORT: the portable program needs no build root, so it sees the user's own files.
write_command() {
  local token=$PWD/$state/admin.token program=$PWD/$tree/portable/steppe command=$state/bin/steppe
  mkdir -p "$state/bin"
  cat >"$command.new" <<SH
#!/usr/bin/env bash
# The command line for the cluster of tools/run. NOMAD_ADDR and NOMAD_TOKEN may be those of another cluster.
if [ -z "\${STEPPE_CONTEXT:-}\${STEPPE_ADDR:-}" ]; then
  [ "\${NOMAD_ADDR:-http://127.0.0.1:$1}" = http://127.0.0.1:$1 ] || unset "\${!NOMAD_@}"
  export STEPPE_ADDR=http://127.0.0.1:$1
  [ ! -r ${token@Q} ] || export NOMAD_TOKEN=\${NOMAD_TOKEN-\$(cat ${token@Q})}
fi
exec ${program@Q} "\$@"
SH
  chmod +x "$command.new"
  mv "$command.new" "$command"
}
steppe() { "$state/bin/steppe" "$@"; }
