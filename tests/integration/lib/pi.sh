# Sourced after image_guest.sh by the tests of the Raspberry Pi's card.
# shellcheck disable=SC2154,SC2034 # variables are shared with image_guest.sh and the script that sources this
here=$(dirname "$0")
arm64=$(/src/tools/sdk/arm64 path) || { bad "the tools for arm64 are there"; exit 1; }
clang-19 --target=aarch64-linux-gnu --sysroot="$arm64" -fuse-ld=lld -static -O1 -o "$work/stand-in" "$here/../programs/stand_in_agent.c" || { bad "the stand-in is compiled"; exit 1; }

# $work/bin has the programs of `tools/sdk/arm64 build`; $missing names those that the stand-in replaces.
mkdir "$work/bin"
missing=
for program in steppe{,-init,-node,-executor}; do
  cp "/src/build/arm64/bin/$program" "$work/bin" 2>/dev/null || { cp "$work/stand-in" "$work/bin/$program"; missing+=" $program"; }
done
[ -z "$missing" ] || echo "note: not in build/arm64, so a stand-in takes the place of:$missing"

"$bin/steppe-image" keygen "$work/key" >/dev/null
cp /src/image/steppe.arm64.lock "$work/pi.arm64.lock"
# The product's spec, compressed quickly.
{ sed '/^limits {/,/^}/d' /src/image/steppe.hcl; printf 'compression { level = 1 }\nlimits {\n  image = "96MiB"\n  task_root = "16MiB"\n}\n'; } >"$work/pi.hcl"
# pi_image DIRECTORY BUILD-WORDS...
pi_image() {
  "$bin/steppe-image" build "$work/pi.hcl" -var version=0.1.0 -var arch=arm64 -var "bin=$work/bin" \
    -sign "$work/key" -o "$work/$1" "${@:2}" >"$work/out" 2>&1 ||
    { bad "the image $1 is built"; cat "$work/out"; exit 1; }
}
