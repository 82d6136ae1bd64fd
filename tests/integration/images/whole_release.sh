#!/usr/bin/env bash
# (long) (host) (online) tools/release makes a site for both architectures, which has all files that the guides name.
cd "$(dirname "$0")/../../.." || exit 1
. tests/integration/lib/verdict.sh
keys=build/test/release-key
version=$(sed -n 's/^project(steppe VERSION \([0-9.]*\).*/\1/p' CMakeLists.txt)

holds() { if "${@:2}"; then ok "$1"; else bad "$1"; fi; }
[ ! -e build/site ] || skip_test "it would change build/site, which may be a publisher's: move that away"
on_exit 'rm -rf build/site build/site-work'

mkdir -p build/test
[ -e $keys.key ] || tools/sdk/sdk run build/release/bin/steppe-image keygen $keys
tools/release -sign $keys || { bad "tools/release runs whole"; exit 1; }

downloads=build/site/$version
for file in $(grep -ohE 'steppe[-_]'"$version"'[-_][a-z0-9_.]*[a-z]' docs/{rack,edge,rigs}.md | grep -v '\.efi$' | sort -u); do
  holds "the download page has $file" grep -q "\"$version/$file\"" build/site/index.html
done

check_sums() (cd "$downloads" && sha256sum --quiet -c SHA256SUMS)
holds "the checksums are right" check_sums
holds "the channel's key has signed them" openssl dgst -sha256 -signature "$downloads/SHA256SUMS.sig" \
  -verify <(openssl x509 -in build/site/channel/channel.crt -pubkey -noout) "$downloads/SHA256SUMS"

for arch in amd64 arm64; do
  digest=$(tar -xOf "$downloads/steppe-$version-$arch.efi.tar" "steppe-$version-$arch.efi" | sha256sum | cut -c1-64)
  holds "the channel has the image for $arch" grep -q "$digest" build/site/channel/index
done
end_test
