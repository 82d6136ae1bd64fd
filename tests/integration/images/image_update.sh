#!/usr/bin/env bash
# steppe-image update, against an archive and a security tracker of the test's own.
set -uo pipefail
[ -n "${STEPPE_OWN_APT:-}" ] || STEPPE_OWN_APT=1 exec unshare --mount "$0"
source "$(dirname "${BASH_SOURCE[0]}")/../lib/agent.sh"
touch "$work/agent.log"
image() { "$bin/steppe-image" "$@"; }
update() { image update "$work/a.hcl" -store "$work/store" -o "$work/out.d" "$@"; }
archive=$work/archive lists=$work/archive/dists/own/main/binary-amd64
mkdir -p "$lists" "$work/apt"/{apt.conf.d,sources.list.d,preferences.d}
echo "deb [trusted=yes] copy:$archive own main" >"$work/apt/sources.list"
mount --bind "$work/apt" /etc/apt || exit 1

# publish VERSION: the archive has "word" in this version alone.
publish() {
  local made=$work/made
  mkdir -p "$made"/{DEBIAN,etc,usr/share/doc/word}
  printf 'Package: word\nSource: words\nVersion: %s\nArchitecture: all\nMaintainer: nobody\nDescription: a word\n' "$1" >"$made/DEBIAN/control"
  echo "$1" >"$made/etc/word"
  gzip >"$made/usr/share/doc/word/changelog.Debian.gz" <<LOG
words (1-2) own; urgency=high

  * Spell it right (CVE-2026-0002).

words (1-1) own; urgency=low

  * The first word (CVE-2026-0001).
LOG
  dpkg-deb -Znone --build "$made" "$archive/word.deb" >/dev/null
  { cat "$made/DEBIAN/control"; printf 'Filename: word.deb\nSize: %s\nSHA256: %s\n' "$(stat -c %s "$archive/word.deb")" "$(sha256sum <"$archive/word.deb" | cut -c1-64)"; } >"$lists/Packages"
  rm -rf "$work"/store/apt/state-*  # apt tells lists apart by their second
}
cat >"$work/a.hcl" <<HCL
image {
  version = "0.0.7"
  date    = "2026-01-02T03:04:05Z"
}
archive { security = "" }
kernel {
  directory = "/"
  initrd    = ["loop", "squashfs"]
}
boot {
  init  = "$bin/steppe-executor"
}
root {
  package "word" { files = ["/etc/word"] }
}
compression {
  level = 1
  block = "128KiB"
}
hardening {
  waive "kernel CONFIG_AMD_IOMMU" { reason = "the build root's kernel is one for guests" }
  waive "kernel CONFIG_HW_RANDOM_TPM" { reason = "as above" }
}
HCL
start_files
echo '{"words": {"CVE-2026-0003": {"description": "A long word", "releases": {"own": {"status": "resolved", "fixed_version": "1-2", "urgency": "high"}}}}}' >"$work/www/tracker"

publish 1-1
expect "keys" image keygen "$work/key"
expect_text "without a lock there is nothing to compare" 'run steppe-image lock' update -dry-run
expect "a lock" image lock "$work/a.hcl" -store "$work/store"
expect_text "nothing is newer" 'nothing is newer, no image is made' update -sign "$work/key"
cp "$work/a.lock" "$work/first.lock"

publish 1-2
expect_text "an update is signed" 'say -sign KEYS' update
expect_text "the changelog says why" '^  fixes CVE-2026-0002$' update -dry-run
expect_text "so does the tracker" 'fixes CVE-2026-0003 \(high\): A long word' update -dry-run -security-data "http://127.0.0.1:$((port + 1))/tracker" -release own
expect_text "data that is none is refused" 'security-data .*line 1' update -sign "$work/key" -security-data "$work/a.hcl"
expect_text "a key that is not there" 'no-key' update -sign "$work/no-key"
expect "none of these has changed the lock" cmp "$work/a.lock" "$work/first.lock"

update -sign "$work/key" -security-data "$work/www/tracker" -release own -json >"$work/json" 2>"$work/agent.log"
expect_text "what changed, and a version above the spec's" '^word 1-1 1-2 CVE-2026-0003 0\.0\.7\^[0-9]{8}\.[0-9]{6}$' \
  jq -r '(.changes[] | [.package, .from, .to, .fixes[].id]) + [.version] | join(" ")' "$work/json"
expect "the image is signed" image verify "$(jq -r .build.image "$work/json")" -cert "$work/key.crt"
expect_text "it has the new package" "$(echo 1-2 | sha256sum | cut -c1-64)" image inspect -json "$(jq -r .build.image "$work/json")"
expect_text "which is pinned" '^package root word 1-2 ' cat "$work/a.lock"

publish 1-1
expect_text "an archive that is behind is refused" "word 1-1, which is older than the lock's 1-2" update -sign "$work/key"
end_test
