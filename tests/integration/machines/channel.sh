#!/usr/bin/env bash
# A server follows a channel on a web server, and refuses an altered, an expired and an older index with the reason. Its keys change.
. "$(dirname "$0")/../lib/agent.sh"
start_files
start_agent -dev
folder=$work/www/stable url=http://127.0.0.1:$((port + 1))/stable
mkdir -p "$folder/files"
for name in key next stolen renewer; do
  openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=channel -keyout "$work/$name.key" -out "$work/$name.crt" 2>/dev/null
done

# offer VERSION [ISSUED [EXPIRES]]: in seconds from now.
offer() {
  sed '$d' /src/tests/data/channel-1/index |
    jq ".Version = \"$1\" | .Issued = (now + ${2:-0} | todate) | .Expires = (now + ${3:-3600} | todate)" >"$work/index"
  signature=$({ echo 'steppe channel index 1'; cat "$work/index"; } | openssl dgst -sha256 -sign "$work/key.key" | base64 -w0)
  echo "# steppe-signature $signature" >>"$work/index"
  mv "$work/index" "$folder/index"
}
follow() { steppe channel follow -key "$work/key.crt" "$@"; }

expect_text "a wrong address" 'cannot be fetched.*404' follow "$url"
offer 1.1
expect_text "a wrong key" "not signed by the channel's key" steppe channel follow -key /src/tests/data/channel-1/channel.crt "$url"
expect_text "a window without the policy" 'need the policy rollout' follow -window '0 2 * * *' -window-duration 1h "$url"
expect_text "none of them has changed anything" 'follows no channel' steppe channel status
python3 /src/tests/integration/programs/manual_blocks.py "$work/blocks" /src
follow -policy rollout -window '0 2 * * *' -window-duration 3h "$url" | sed "s,$url,https://example.org/channel," >"$work/printed"
expect "it prints what the manual shows" \
  python3 /src/tests/integration/programs/manual_output.py <(cat "$work"/blocks/shown/channels.*) "$work/printed"
expect_text "it follows, and shows the fixes" '^CVE-2026-0003 +libssl3t64 +high' follow -interval 1s "$url"
offer 1.2
until_text "it notices a new version by itself" '^Version += 1.2$' steppe channel status

sed -i 's/"1.2"/"1.3"/' "$folder/index"
expect_text "an altered index" 'was altered' steppe channel check
expect_text "which the publisher does not sign either" 'not signed by this key' /src/tools/channel/publish -sign "$work/key" "$folder"
truncate -s 100 "$folder/index"
expect_text "a truncated index" 'truncated' steppe channel check
offer 1.1
expect_text "an older version" 'older than one seen before' steppe channel check
offer 1.3 -100 -10
expect_text "an expired index" 'expired at' steppe channel check
expect_text "the status has the reason" '^Problem += the index expired' steppe channel status
expect_text "and the last good version" '^Version += 1.2$' steppe channel status
until_text "a metric tells" '^steppe_channel_failing.* 1$' curl -s "$STEPPE_ADDR/v1/metrics?format=prometheus"
expect "the publisher renews the index" /src/tools/channel/publish -sign "$work/key" "$folder"
expect_text "which is accepted" '^Version += 1.3$' steppe channel check

expect "a site without internet follows the key alone" follow
offer 1.4
expect_text "and imports the folder" '^Version += 1.4$' steppe channel import "$folder"
offer 1.3
expect_text "but not an older one" 'older than one seen before' steppe channel import "$folder"
expect_text "it leaves" 'follows no channel' steppe channel leave
expect "the web UI follows it" node /src/agent/ui/tests/channel.js "$url" "$work/key.crt"

# publish KEY [FLAG...]
publish() { /src/tools/channel/publish -sign "$work/$1" "${@:2}" "$folder"; }
expect "the publisher names an index key" publish key -index-cert "$work/stolen.crt"
expect "which renews the index" publish stolen -channel-cert "$work/key.crt" -days 30
expect_text "and the cluster accepts that" '^Keys += serial 1, with an index key' steppe channel check
expect_text "an index key changes no keys" 'only the channel' publish stolen -channel-cert "$work/key.crt" -rotate-to "$work/stolen"

cp -r "$folder" "$work/copy"
expect "the publisher replaces both keys" publish key -index-cert "$work/renewer.crt" -rotate-to "$work/next"
expect "and the new index key renews" publish renewer -channel-cert "$work/next.crt"
expect_text "the cluster follows by itself" '^Keys += serial 2' steppe channel check
for name in stolen key; do
  folder=$work/copy expect "a thief signs with $name.key" publish $name -channel-cert "$work/key.crt"
  expect_text "which is refused" "not signed by the channel's key" steppe channel import "$work/copy"
done

steppe channel leave >/dev/null
expect_text "a cluster that has missed both changes catches up" '^Keys += serial 2' follow "$url"
steppe channel leave >/dev/null
expect_text "a new one starts from the new key" '^Keys += serial 2' steppe channel follow -key "$folder/channel.crt" "$url"
expect_text "and imports" '^Keys += serial 2' steppe channel import "$folder"
rm "$folder/index.v2"
expect_text "a mirror cannot lead it back to the old file" 'cannot be fetched' steppe channel check
steppe channel leave >/dev/null
expect_text "which earlier releases still read with the old key" '^Version += 1.3$' follow "$url"
end_test
