#!/usr/bin/env bash
# `content restore` gives a restored cluster its pushed files, each in its namespace and under its former name.
. "$(dirname "$0")/../lib/restic.sh"
. /src/tests/integration/lib/content.sh
form_cluster s1

names() { query 'content?namespace=*' 'map([.Namespace, .Kind, .Name, .StoredAt] | join(" ")) | sort | .[]'; }
missing() { query 'content?namespace=*' 'map(select(.Missing)) | length'; }

echo open >open.txt
echo private >private.txt
private=$(sha256sum <private.txt | cut -c1-64)
make_image image-1 1 1
must steppe namespace apply team
must steppe content upload open.txt
must steppe content upload -namespace team private.txt
must steppe container image push image-1 web:1
names >pushed

back_up s1
mkdir fetched
must on s1 cp -r /var/lib/steppe/content fetched
power_off s1
unset "${!NOMAD_@}"
add_host s2
must cluster_on s2 restore -data-dir /var/lib/steppe -name s2 -recovery-key recovery.key -old-cluster-is-gone backup.snap
eval "$(steppe_on s2 context env)"
talk_to s2
until_text "the restored cluster lacks all three" '^3$' missing

mkdir empty
expect_text "a folder without pushed files is named" 'reading empty: it has no pushed files' steppe content restore empty
expect_text "and so is a mistyped one" 'reading fetchd: No such file' steppe content restore fetchd

echo damaged >"fetched/content/files/$private"
echo stranger >"fetched/content/files/$(echo stranger | sha256sum | cut -c1-64)"
expect "a damaged file fails the command" not steppe content restore fetched
expect_text "which has restored the others" '^1$' missing
expect_text "and says what is left" 'Still missing in namespace team: .*/private.txt' steppe content restore fetched

cp private.txt "fetched/content/files/$private"
expect_text "a second run sends only what is missing" '^Restored 1 of' steppe content restore fetched
expect_text "nothing is missing any more" '^0$' missing
expect "no name, namespace or time has changed, and none is added" diff pushed <(names)
end_test
