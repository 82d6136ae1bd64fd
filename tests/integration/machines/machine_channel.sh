#!/usr/bin/env bash
# (long) The builder job of docs/channels.md runs on a host, against a mirror that gets one newer package. A guest, which
# has joined by a file as Windows saves it, follows the builder's channel and upgrades itself.
# shellcheck disable=SC2034 # for lib/generic.sh
image_words=(-plain -var compression=fast -var drivers=minimal)
. "$(dirname "$0")/../lib/generic.sh"
cd "$work" || exit
PATH=$bin:$PATH
/src/tools/channel/container www/steppe-builder.tar.gz 0.1.0
/src/tests/integration/programs/package_mirror.py "$work/www"
mkdir keys etc
for part in key crt; do cp "$STEPPE_GENERIC/key.$part" keys/image.$part; done

# The manual's files, for a smaller image and a mirror that is not signed.
cp /src/docs/examples/{builder,channel}.*.hcl .
echo 'Acquire::AllowInsecureRepositories "true"; APT::Get::AllowUnauthenticated "true";' >unsigned
sed -i "s|\"gpu=all.*|\"compression=fast drivers=minimal shares=true\"|; s|^ *load .*|&\nvolumes = [\"$work/unsigned:/etc/apt/apt.conf.d/unsigned\"]|" builder.nomad.hcl
sed -i 's/"steppe-builder:.*"/"steppe-builder:0.1.0"/' builder.nomad.hcl
export url=$files/steppe-builder.tar.gz debian=$files/debian sha256
sha256=$(sha256sum <www/steppe-builder.tar.gz | cut -c1-64)
configure 'volumes { enabled = true }'

follow_manual() {
  while read -r -u 8 line; do
    [[ $line == *"${1:-none}"* ]] || expect "$line" bash -c "$line"
  done 8< <(sed -n '/^## Run the builder/,$s/^    //p' /src/docs/channels.md)
}
runs() { steppe operator api '/v1/allocations?namespace=builder' </dev/null | jq -r "map(select(.TaskGroup == \"builder\")) | sort_by(.CreateIndex) | $1"; }
# run_says NAME NUMBER PATTERN
run_says() {
  until_text "$1: the run ends" '^(complete|failed)$' runs ".[$2].ClientStatus"
  for stream in stderr stdout; do steppe alloc logs -namespace builder -$stream "$(runs ".[$2].ID")"; done >said 2>&1
  runs ".[$2].TaskStates[].Events[].DisplayMessage" >>said
  expect_text "$1" "$3" cat said
  [ "$failures" = 0 ] || exit
}
run_again() { steppe job periodic force -detach -namespace builder builder >/dev/null; }
release_fix() {
  dpkg-deb -R "www/debian/$(sed -n "/^Package: $1\$/,/^\$/s/^Filename: //p" www/debian/dists/trixie/main/binary-amd64/Packages)" "$1"
  sed -i 's/^Version: .*/Version: 99/' "$1/DEBIAN/control"
  mkdir -p "$1/usr/share/doc/$1"
  printf '%s (99) trixie-security; urgency=high\n\n  * Fix CVE-2026-0002.\n' "$1" | gzip >"$1/usr/share/doc/$1/changelog.Debian.gz"
  dpkg-deb -b "$1" >/dev/null
  /src/tests/integration/programs/package_mirror.py "$work/www" "$work/$1.deb"
}

start_agent -dev -config agent.hcl
follow_manual channel.nomad.hcl
run_says "without ACLs the builder refuses" 0 'this cluster has no ACLs'
stop_agent

unset STEPPE_ADDR
export XDG_CONFIG_HOME=$work
cp agent.hcl etc/
expect "a secure cluster of one host" steppe cluster init -config-dir etc -data-dir "$data" -advertise 10.97.0.254
started+=("$(cat "$data/agent.pid")")
follow_manual
run_says "the first run publishes" 0 '^published 0\.1\.0\^'
folder=$(find "$data" -name channel.crt -printf %h -quit)
release_fix nvidia-smi
run_again
run_says "a fix in a package that is not used only renews the index" 1 '^nothing is newer'
release_fix netbase
run_again
run_says "the third finds the newer package" 2 '^netbase .* -> 99$'
version=$(sed -n 's/^published \(.*\),.*/\1/p' said)

flash 1
visible=$(sfdisk -J stick-1 2>/dev/null | jq '.partitiontable.partitions[1].start')
printf 'version = 1\r\nextensions { use = ["shares"] }\r\njoin {\r\n  token = "%s"\r\n}\r\n' "$(steppe cluster token create)" | iconv -t UTF-16 | mcopy -i "stick-1@@${visible}S" - ::/steppe.hcl.txt
boot 1
until_text "the guest joins by the file on its stick" 'steppe-020000000001.* 0\.1\.0 ' steppe rollout machines || exit

machine() { steppe machine -node steppe-020000000001 "$@"; }
cat >earlier.hcl <<HCL
image { version = "0.0.1" }
kernel { directory = "/" }
boot { init = "$bin/steppe-init" }
extension "shares" {
  file "/earlier" { content = "1" }
}
HCL
expect "another extension of that name" "$bin/steppe-image" build earlier.hcl -only-extensions -sign keys/image -o earlier
earlier=$(cat earlier/*.extensions/shares.ext | sha256sum | cut -c1-64)
expect "it has an extension of an earlier version" machine extension add earlier/*.extensions/shares.ext

cp -r "$folder" www/damaged
truncate -s -1 www/damaged/files/*
expect "the cluster follows a damaged mirror" steppe channel follow -key keys/image.crt -policy rollout "$files/damaged"
until_text "and says so" '^Problem .*(checksum|sha256)' steppe channel status
expect_text "an import of it is refused too" 'truncated or altered' steppe channel import www/damaged
expect_text "nothing is offered" '^\[\]$' steppe operator api /v1/images </dev/null

expect_text "it follows the builder, and shows the fix" '^CVE-2026-0002 +netbase' \
  steppe channel follow -key keys/image.crt -policy rollout -soak 1s "http://$node_ip:8700"
until_text "a rollout starts by itself" 'rolling out' steppe channel status || exit
expect "and completes" steppe rollout status -monitor
expect_text "the guest runs the new image" " ${version/^/.} " steppe rollout machines
expect_text "with its extension" '^shares .*mounted' machine extension list
expect_text "and without the earlier one" '^0$' grep -c "$earlier" <(machine extension list -json)
expect_text "the cluster is current" '^State += current' steppe channel status
expect "the web server is stopped" steppe job stop -namespace builder channel
end_test
