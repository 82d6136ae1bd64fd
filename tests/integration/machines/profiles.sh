#!/usr/bin/env bash
# Profiles in a secure cluster, without guests: commands, refusals, secrets at rest, a power cut, and the web UI.
. /src/tests/integration/lib/site.sh
profile() { steppe machine profile "$@"; }

form_cluster s1
cp /src/docs/examples/web.profile.hcl web.hcl
expect_text "a plan shows each key" '^\+ kernel.sysctl."vm.swappiness" = 10$' profile plan web.hcl
expect_text "and stores nothing" '^No profiles$' profile list
must profile apply web.hcl
expect_text "the same file makes no new version" '^Version += 1$' profile apply web.hcl

sed 's/sysctl/sysctls/' web.hcl >typo.hcl
expect_text "an error has its file and line" 'typo.hcl:13,.*did you mean "sysctl"' profile apply typo.hcl
printf 'profile "all" {}\nkernel {\n  sysctl = { "vm.swappiness" = 60 }\n}\n' >all.hcl
expect_text "a conflict has both" 'all.hcl:3: .* conflicts with 10 in the profile web \(web.hcl:13\)' profile apply all.hcl
sed -i 's/{}/{ priority = -1 }/' all.hcl
expect "a priority settles it" profile apply all.hcl

echo 'file "/etc/steppe/registry.json" { content = "open-sesame" }' >>web.hcl
expect_text "a secret is not shown" '^\+ file.*content = "\(hidden\)"$' profile apply web.hcl
expect "the server's disk has the profile's row" on s1 grep -rqa web.hcl /var/lib/steppe
expect "but not the secret" not on s1 grep -rqa open-sesame /var/lib/steppe

must steppe operator root keyring rotate -full -now
power_off s1
power_on s1
await profile get web
profile get web >fetched.hcl
expect_text "after a key rotation and a power cut, the profile is there" 'content = "\(hidden\)"' cat fetched.hcl
expect_text "applying what was printed keeps the secret" '^No differences$' profile apply fetched.hcl

expect_text "a revert undoes the last change" '^- file' profile revert web
expect_text "as a new version" '^Target += version 3$' profile status web
must profile delete web
expect_text "a deleted profile is not listed" '^all$' query profiles 'map(.Profile.Name) | join(" ")'
expect_text "an unknown one is named" 'there is no profile "wob"' profile status wob

STEPPE_ADDR=$NOMAD_ADDR expect "the web UI does the same" node /src/agent/ui/tests/profiles.js
end_test
