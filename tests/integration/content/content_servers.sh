#!/usr/bin/env bash
# (long) Pushed content outlasts a power cut and the replacement of every server. Backups have it, and a restore without it names it.
. "$(dirname "$0")/../lib/restic.sh"
. /src/tests/integration/lib/site_jobs.sh
. /src/tests/integration/lib/content.sh
server_settings=$short_heartbeats
form_cluster s1 s2 s3 c1

# release VERSION
release() {
  make_image "image-$1" "$1" 2
  must steppe container image push "image-$1" web:live
  make_program app "$1" 2
  image_job web steppe.internal/web:live "env { VERSION = $1 }" "$(pinned_to "$runner")"
  program_job app ./app "$(pinned_to "$runner")"
  must steppe job run web.hcl
  must steppe job run app.hcl
}
both_print() { prints web "version $1" && prints app "version $1"; }
runner=c1
release 1
release 2
await both_print 2

make_program late 3 5
must steppe content upload late
power_off s1 s2 s3
power_on s1 s2 s3
has_late() { [ "$(on "$1" sha256sum "/var/lib/steppe/content/files/$(sha256sum <late | cut -c 1-64)" | cut -c 1-64)" = "$(sha256sum <late | cut -c 1-64)" ]; }
for host in s1 s2 s3; do await has_late $host; done
ok "a push that was acknowledged outlasts a power cut of all servers"

for pair in s1:s4 s2:s5 s3:s6; do
  old=${pair%:*} new=${pair#*:}
  await steppe node status
  join_hosts "$new"
  talk_to "$new"
  await steppe cluster member remove -yes "$old"
  await has_files_of "$new" "$old"
  power_off "$old"
done
await voters_are s4 s5 s6
ok "each new server has got the files"

# The node forgets what it has fetched, so the first versions come from the new servers.
stop_agent_on c1
must on c1 rm -r /var/lib/steppe/containers/{content,images}
start_agent_on c1
# The node may not be ready yet: it counts as down if the server that it was connected to has just lost its power.
must steppe job revert -detach web 0
must steppe job revert -detach app 0
await both_print 1
ok "both jobs revert to their first bytes, although the tag has moved"

full=s4
[ "$(leader_name)" != s4 ] || full=s5
fill_disk $full
talk_to $full
release 4
await both_print 4
expect "a full server blocks neither a push nor a pull" not has_files_of $full "$(leader_name)"
must on $full rm /srv/ballast
await has_files_of $full "$(leader_name)"
ok "and it catches up when it has room"

mkdir target
set_up_backups "$work/target"
must steppe backup run
back_up s4
must on s4 cp -r /var/lib/steppe/content/files old-files
power_off s4 s5 s6 c1
unset "${!NOMAD_@}"

add_host s7
restore_on_s7() { cluster_on s7 restore -data-dir /var/lib/steppe -name s7 -recovery-key recovery.key -drill "$@" backup.snap; }
expect_text "a mistyped folder of content changes nothing" 'there is no folder contnet' restore_on_s7 -content contnet
expect_text "a snapshot alone is restored, with a warning" 'files of pushed images and artifacts are missing' restore_on_s7
until_text "and health names what is missing" 'content-missing|no server has the files of steppe' as_root s7 health
expect_text "as does the list" 'steppe.internal/web:live .* missing' as_root s7 content list
must as_root s7 container image push image-4 web:live
expect_text "a new push repairs it" 'steppe.internal/web:live .* stored' as_root s7 content list
expect_text "a revert to what is missing says so" 'no server has all of steppe.internal/web' as_root s7 job revert -detach web 0
mkdir second-target
expect_text "a backup that lacks files fails" 'without [0-9]+ pushed files that no server has' \
  as_root s7 backup setup "$work/second-target"
must on s7 cp old-files/* /var/lib/steppe/content/files/
has_all() { as_root s7 content list >listed && ! grep missing listed; }
await has_all
ok "an old server's files complete the store"
power_off s7

add_host s8
expect_text "a backup has the files" 'files of pushed images and artifacts are restored' \
  rebuild_on s8 -secret secret -old-cluster-is-gone "$work/target"
eval "$(steppe_on s8 context env)"
talk_to s8
for job in web app; do
  steppe job inspect $job | jq '.Job.TaskGroups[0].Constraints = null' >$job.json
  must steppe job run -detach -json $job.json
done
on_s8() { [ "$(live web NodeName) $(live app NodeName)" = "s8 s8" ]; }
await on_s8
await both_print 4
ok "and the jobs run on the rebuilt cluster"
end_test
