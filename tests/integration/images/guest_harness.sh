#!/usr/bin/env bash
# What tests share for their guests: an image is built once for its inputs, and QEMU uses KVM only where that works.
. "$(dirname "$0")/../lib/agent.sh"
STEPPE_VM_IMAGES=$work/cache
. /src/tests/vm/image_cache.sh
cd "$work" || exit 1

# These builds need no package, so they do not wait for those of other scripts.
with_package_store() { echo >>"$work/builds"; "$@"; }

write_spec() {
  mkdir "$1"
  echo one >"$1/word"
  cat >"$1/spec.hcl" <<HCL
variable "bin" { default = "" }
variable "version" { default = "1" }
image { version = var.version }
kernel { directory = "/" }
boot { init = "\${var.bin}/steppe-init" }
extension "word" {
  file "/usr/share/word" { source = "$work/$1/word" }
}
HCL
}
# build FOLDER [BUILD-WORDS...]
build() { cached_image "$1/image" "$work/$1/spec.hcl" -only-extensions -sign "$image_key" -var "bin=$work" "${@:2}"; }
# builds COUNT COMMAND...: the command succeeds, and runs the builder that often.
builds() { : >builds; "${@:2}" && [ "$(wc -l <builds)" = "$1" ]; }
build_both() { build a & build b && wait $!; }
entries() { find cache -mindepth 1 -maxdepth 1 -type d | wc -l; }

make_image_key
write_spec a
write_spec b
expect "two scripts that ask at once cause one build" builds 1 build_both
expect "and have the same file" test a/image/*/word.ext -ef b/image/*/word.ext
expect "a later one causes none" builds 0 build a

for input in a/word a/spec.lock steppe-init; do
  echo two >$input
  expect "a change of $input causes one" builds 1 build a
done
rm "$image_key".{key,crt}
make_image_key
expect "and so does another key" builds 1 build a
expect_text "each has replaced the image before it" '^1$' entries

expect "another variable gives another image" builds 1 build a -var version=2
expect_text "beside the first" '^2$' entries
touch -d '2 days ago' cache/*/
echo '# changed' >>a/spec.hcl
expect "another spec does too" builds 1 build a
expect_text "whose build removes the unused ones" '^1$' entries

rm a/word
for attempt in first second; do refused "a build fails the $attempt time" 'a/word' build a; done

# This QEMU prints its arguments. With KVM it first runs the command $WITH_KVM.
mkdir mock
printf '#!/bin/sh\n[ "$2" != kvm ] || $WITH_KVM\necho "$*"\n' >mock/qemu-system-x86_64
chmod +x mock/*
unset STEPPE_VM_ACCEL
choice() { env PATH="$work/mock:$PATH" "$@" /src/tests/vm/qemu -m 64; }

expect_text "a guest uses KVM where it works" '^-accel kvm -cpu host -m 64$' choice WITH_KVM=true
expect_text "and is emulated elsewhere" '^-accel tcg .* -m 64$' choice WITH_KVM='exit 1'
expect_text "also where KVM hangs" '^-accel tcg .* -m 64$' choice WITH_KVM='exec sleep 600'
expect_text "or on request" '^-accel tcg ' choice WITH_KVM=true STEPPE_VM_ACCEL=tcg
refused "another accelerator is refused" 'give kvm or tcg' choice STEPPE_VM_ACCEL=xen
expect_text "the real QEMU starts without the device, and gets its input" 'kvm support: disabled' unshare --mount sh -c \
  '[ ! -e /dev/kvm ] || mount --bind /dev/null /dev/kvm; /src/tests/vm/qemu -nodefaults -display none -S -monitor stdio' \
  <<<$'info kvm\nquit'
end_test
