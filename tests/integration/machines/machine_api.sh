#!/usr/bin/env bash
# The machine's verbs where PID 1 is not ours: every one says so, changes nothing, and asks for the rights that it needs first.
. "$(dirname "$0")/../lib/agent.sh"

start_agent -dev
status() { curl -s -o "$work/body" -w '%{http_code}' "$@"; }
says() {
  local name=$1 want=$2 text=$3 got; shift 3
  got=$(status "$@")
  if [ "$got" = "$want" ] && grep -Fq -- "$text" "$work/body"; then ok "$name"; else bad "$name: $got $(cat "$work/body"), not $want with \"$text\""; fi
}

for what in info dmesg logs services mounts processes time slots; do
  says "GET $what" 501 "not an appliance node" "$STEPPE_ADDR/v1/machine/$what"
  expect_text "steppe machine $what" '^Error querying the machine: not an appliance node: .* \(HTTP 501\)' steppe machine "$what"
done
says "a host lists its disks" 200 '"Disks"' "$STEPPE_ADDR/v1/machine/disks"
for what in reboot poweroff bless revert kexec 'repair -yes' 'wipe -yes'; do
  says "PUT ${what% *}" 501 "not an appliance node" -X PUT "$STEPPE_ADDR/v1/machine/${what% *}"
  expect_text "steppe machine $what" 'not an appliance node' steppe machine $what
done
for what in stage try forgive; do says "PUT $what" 501 "not an appliance node" -X PUT -d '{"Version":"1","Digest":"00"}' "$STEPPE_ADDR/v1/machine/$what"; done
printf 'no image' >"$work/image"
expect_text "steppe machine stage" '^Error uploading the image: not an appliance node' steppe machine stage "$work/image"
expect_text "steppe machine extension list" '^Error querying the machine: not an appliance node' steppe machine extension list
expect_text "steppe machine extension remove" '^Error removing the extension: not an appliance node' steppe machine extension remove nic
expect_text "an extension that is none" "^Error reading the extension: .* is no extension's file" steppe machine extension add "$work/image"
expect_text "a link without a digest" '-sha256 is for a URL, which needs it' steppe machine extension add https://example.com/nic.ext
digest=$(sha256sum "$work/image" | cut -d' ' -f1)
says "PUT install" 501 "not an appliance node" -X PUT -d '{"Disk":"/dev/sda"}' "$STEPPE_ADDR/v1/machine/install"
expect_text "steppe machine install" '^Error installing the machine: not an appliance node' steppe machine install /dev/sda
says "GET config" 501 "not an appliance node" "$STEPPE_ADDR/v1/machine/config"
expect_text "steppe machine config get" '^Error querying the machine: not an appliance node' steppe machine config get
printf 'version = 1\nidentity {\n  hostname = "rig-7"\n}\n' >"$work/machine.hcl"
says "PUT config" 501 "not an appliance node" -X PUT --data-binary "@$work/machine.hcl" "$STEPPE_ADDR/v1/machine/config"
expect_text "steppe machine config apply" '^Error applying the configuration: not an appliance node' steppe machine config apply "$work/machine.hcl"
says "PUT upload" 501 "not an appliance node" -X PUT --data-binary "@$work/image" "$STEPPE_ADDR/v1/machine/upload/$digest?offset=0&size=8"

# What the routes themselves refuse.
says "another verb" 405 "Invalid method" -X DELETE "$STEPPE_ADDR/v1/machine/slots"
says "a body that is missing" 400 "Request body is empty" -X PUT "$STEPPE_ADDR/v1/machine/stage"
says "an offset that is no number" 400 'Failed to parse value of "offset"' -X PUT "$STEPPE_ADDR/v1/machine/upload/$digest?offset=x"
head -c 2000000 /dev/zero >"$work/large"
says "a piece that is too large" 413 "" -X PUT --data-binary "@$work/large" "$STEPPE_ADDR/v1/machine/upload/$digest?offset=0&size=2000000"
expect_text "a file that is not there" '^Error reading the image: open .*/nothing: No such file or directory' steppe machine stage "$work/nothing"
expect_text "a document that is not there" '^Error reading configuration: .*No such file' steppe machine config apply "$work/nothing"
expect_text "no disk" 'This command takes one argument: <disk>' steppe machine install
says "a body that is missing" 400 "Request body is empty" -X PUT "$STEPPE_ADDR/v1/machine/install"
expect_text "too many words" 'This command takes no arguments' steppe machine slots now
expect_text "the list of configuration commands" '^ +apply +replace it' steppe machine config -help
expect_text "the list of commands" '^ +stage +put a signed image into a slot' steppe machine -help
[ -d "/proc/$agent_pid" ] && ok "the agent runs on" || bad "the agent runs on"
end_test
