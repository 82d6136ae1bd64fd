#!/usr/bin/env bash
# A user with Debian's sudo makes a cluster and works without it, and commands say where they go and what they remove.
[ -d /tmp/sudo ] || PYTHONDONTWRITEBYTECODE=1 /src/tools/stand_ins/debian.py /tmp/sudo sudo || exit 1
. "$(dirname "$0")/../lib/site_packaged.sh"
add_packaged_hosts s1

install -d -o 4321 -g 4321 home
mkdir root
must on s1 mount -t overlay overlay -o lowerdir=/tmp/sudo/usr:/usr /usr
must on s1 mount --bind root /root
must on s1 sh -ec "cp -r /tmp/sudo/etc/. /etc
  echo 'owner:*:4321:4321::$work/home:/bin/sh' >>/etc/passwd
  echo '127.0.1.1 s1' >>/etc/hosts
  printf '%s\n' 'Defaults secure_path=\"$PATH\"' 'owner ALL=(ALL) NOPASSWD: ALL' >>/etc/sudoers"
owner() { on s1 setpriv --reuid 4321 --regid 4321 --clear-groups env -i "PATH=$PATH" "HOME=$work/home" "$@"; }

must owner sudo steppe cluster init
until_text "the next command works without sudo" ready owner steppe node status
expect_text "and with it" s1 owner sudo steppe node status

rm -r home/.config
refused "a context that only root has is pointed out" 'sudo steppe context use' owner steppe node status
name=$(jq -r '.. | strings | select(startswith("cluster-"))' root/.config/steppe/contexts.json | head -n 1)
must owner sudo steppe context use "$name"
expect_text "and that advice works" s1 owner steppe node status

rm -r {home,root}/.config
must owner sudo -E steppe cluster admin-token
expect_text "after sudo -E, a command works without sudo" s1 owner steppe node status
expect_text "and with it" s1 owner sudo steppe node status

# Without an archive, the builder stops once it has made its cache.
must on s1 truncate -s 0 /etc/apt/sources.list
cp /src/image/steppe.hcl image.hcl
owner sudo -E steppe image lock image.hcl >/dev/null 2>&1
expect "the builder uses root's cache" test -d root/.cache/steppe-image/debs
lacks "root owns nothing in the home" . find home ! -uid 4321
expect_text "the token is private" '^600$' stat -c %a home/.config/steppe/contexts.json

must owner steppe context add -address https://10.96.0.98:4646 -token mine staging
expect_text "root's namesake does not replace the user's context" 'another context has that name' \
  owner sudo steppe context add -address https://10.96.0.99:4646 staging
must owner sudo steppe context remove staging
expect_text "nor does its removal" 'staging +https://10.96.0.98' owner steppe context list
must owner sudo steppe context add -address https://10.96.0.99:4646 trial
must owner sudo steppe context remove trial
lacks "a copy ends with its original" trial owner steppe context list

mv home/.config kept
must owner ln -s /srv home/.config
expect_text "the copy is written with the user's rights" 'Permission denied' owner sudo steppe context use "$name"
rm home/.config
mv kept home/.config

must owner steppe context use "$name"
owner steppe context env >variables
with_variables() { owner sh -c '. ./variables; "$@"' sh "$@"; }
lacks "variables that agree with the context are not mentioned" override with_variables steppe context list
expect_text "those that override it are" 'unset NOMAD_ADDR NOMAD_TOKEN NOMAD_CACERT' with_variables steppe context use staging
expect_text "also by the list" 'go to https://10.96.0.1:4646' with_variables steppe context list
expect_text "and by a command that stops a job" 'go to https://10.96.0.1:4646' with_variables steppe job stop shop
expect_text "another context is named" 'unset STEPPE_CONTEXT' owner STEPPE_CONTEXT=staging steppe context use "$name"
expect_text "and another token" 'another token' owner STEPPE_TOKEN=other steppe context list

items() { owner steppe var get shop | jq -c .Items; }
must owner steppe var put shop password=old key=only
refused "a refused put names what it would delete" 'delete key.*steppe var patch shop' owner steppe var put shop password=new
lacks "patch prints no value" 'new|only' owner steppe var patch shop password=new
refused "an empty value deletes nothing" 'use -remove' owner steppe var patch shop key=
refused "a mistyped path makes no variable" 'no variable "shpo"' owner steppe var patch shpo key=1
refused "a mistyped item is refused" 'no item "kye"' owner steppe var patch -remove kye shop
expect_text "the other item has stayed" '^\{"key":"only","password":"new"\}$' items
(for item in a b c d; do owner steppe var patch shop $item=1 >/dev/null & done; wait)
must owner steppe var patch -remove password shop
expect_text "simultaneous patches all count" '^\{"a":"1","b":"1","c":"1","d":"1","key":"only"\}$' items
expect_text "-force says what it has removed" 'Removed.*: b, c, d, key$' owner steppe var put -force -out=none shop a=2

refused "Steppe's own commands give the bare cause" ': Permission denied \(HTTP 403\)$' owner steppe notify rm -token '' phone
refused "Nomad's keep their form" 'Unexpected response code: 403' owner steppe namespace rm -token '' shop
end_test
