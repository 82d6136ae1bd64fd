# Sourced first by a (host) script whose examples run on the hosts of lib/site_debian.sh. It makes the package and
# Debian's root, and the script runs again in the build root. $STEPPE_KEEP_PACKAGE takes the package that build/ has.

# Packing takes a minute, so the scripts share its result.
update_package() (
  flock 8
  newer=$(find build/release/bin/steppe tools/package docs -newer build/steppe_*_amd64.deb 2>&1)
  [ -z "$newer" ] || tools/package/package
) 8>build/on_debian.lock

if [ -z "${DEBIAN_ROOT:-}" ]; then
  [ "$(id -u)" = 0 ] || { echo "SKIPPED ${0##*/}: hosts in namespaces need root"; exit 0; }
  script=$(realpath --relative-to="$(dirname "${BASH_SOURCE[0]}")/../../.." "$0")
  cd "$(dirname "${BASH_SOURCE[0]}")/../../.." || exit 1

  [ -n "${STEPPE_KEEP_PACKAGE:-}" ] || update_package || exit 1
  read -ra related < <(sed -nE 's/^(Depends|Recommends)://p' tools/package/control | tr -d , | xargs)
  tools/stand_ins/debian_host build/test/roots/host "${related[@]}" bind9-dnsutils jq podman || exit 1

  exec tools/sdk/sdk run env DEBIAN_ROOT=/src/build/test/roots/host STEPPE_BIN="${STEPPE_BIN:-}" "/src/$script" "$@"
fi
