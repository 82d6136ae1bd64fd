# Builds the OS images of tests, and keeps them for other tests and later runs.
#
# An entry is named by its recipe: the spec and the builder's arguments. It is replaced when a file that went into it
# has changed. A build also removes the entries that nobody has used for a day. $builder can name another steppe-image.
image_cache=${STEPPE_VM_IMAGES:-/src/build/test-images}
image_key=$image_cache/key
default_builder=${STEPPE_BIN:-/src/build/release/bin}/steppe-image

# with_package_store COMMAND...: runs a build that may download. Builds take turns, since the store has one apt state.
with_package_store() { flock /cache/steppe-image.lock /src/tests/integration/online "$@"; }

# Makes $image_key.key and $image_key.crt. Tests can share a signed image only if they share its key.
make_image_key() (
  mkdir -p "$image_cache"
  exec 9>"$image_key.lock"
  flock 9
  [ -e "$image_key.crt" ] || "${builder:-$default_builder}" keygen "$image_key" >/dev/null
)

# image_input_files SPEC BUILD-WORDS...: prints the paths that the build may read. The build root's lock stands for its
# kernel and tools. A spec must name its own files by absolute paths.
image_input_files() {
  local word
  printf '%s\n' "${builder:-$default_builder}" /src/tools/sdk/packages.lock "${1%.hcl}".*lock
  grep -E '\b(source|init|path|key|certificate|also_trusted) *=' "$1" | grep -oE '"/[^"]+"' | tr -d '"' || true

  for word in "${@:2}"; do
    case $word in
      bin=*) printf '%s\n' "${word#bin=}"/steppe{,-init,-node,-executor} ;;
      /*) printf '%s\n' "$word"{,.key,.crt} ;;
    esac
  done
}

image_inputs_digest() {
  local file
  image_input_files "$@" | while read -r file; do [ ! -f "$file" ] || b2sum <"$file"; done | b2sum
}

# The spec's folder is left out, because a script's temporary folder has another name each time.
image_recipe_digest() {
  local recipe
  recipe=$(printf '%s\n' "${builder:-$default_builder}" "${@:2}" | cat "$1" -) || return 1
  b2sum -l 64 <<<"${recipe//"${1%/*}/"/}" | cut -d' ' -f1
}

# cached_image LINK SPEC BUILD-WORDS...: makes LINK a link to the folder that `steppe-image build` has filled. Its files
# are shared, so copy a disk before a guest writes to it. The builder's messages go to standard error.
cached_image() (
  local link=$1 entry inputs
  shift
  entry=$image_cache/$(image_recipe_digest "$@") || exit 1
  inputs=$(image_inputs_digest "$@")

  mkdir -p "$entry"
  touch "$entry"
  exec 9<"$entry"
  flock 9

  if [ "$(cat "$entry/inputs" 2>/dev/null)" != "$inputs" ]; then
    rm -rf "$entry"/{inputs,files}
    find "$image_cache" -mindepth 1 -maxdepth 1 -type d -mtime +0 -exec rm -rf {} +
    with_package_store "${builder:-$default_builder}" build "$@" -o "$entry/files" >&2 || exit 1
    echo "$inputs" >"$entry/inputs"
  fi
  ln -sfnT "$entry/files" "$link"
)
