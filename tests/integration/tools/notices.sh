#!/usr/bin/env bash
# The notices cover the linked libraries, the crates and the UI's packages, and an unchecked licence stops a release.
. "$(dirname "$0")/../lib/agent.sh"
compgen -G '/run/debs/*.deb' >/dev/null || skip_test "the package files of the build root were deleted"
cd /src || exit 1

write_notices() { tools/package/notices.py >"$work/notices"; }
expect "each component has a licence that was checked" write_notices
for text in 'library glibc .*: LGPL-2.1' 'library openssl' 'crate foca .*: MPL-2.0' 'UI package preact .*: MIT' \
  'library libarchive' 'library nettle .*: LGPL-3.0' 'library utfcpp' \
  'GNU LESSER GENERAL PUBLIC LICENSE' 'The OpenLDAP Public License'; do
  expect "they have \"$text\"" grep -q "$text" "$work/notices"
done

expect_text "another licence is refused" 'check what the licence of x asks' env PYTHONPATH=tools/package \
  python3 -Bc 'import notices; notices.unpacked("x", "MIT AND SSPL-1.0", notices.Path("."))'

expect "the builder's container image is made" tools/channel/container "$work/builder.tar.gz" 0.1.0
tar -xzOf "$work/builder.tar.gz" layer.tar | tar -t >"$work/files"
for package in bash ipxe; do
  expect "it has the copyright of $package" grep -qx "./usr/share/doc/$package/copyright" "$work/files"
done
end_test
