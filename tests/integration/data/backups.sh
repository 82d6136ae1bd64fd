#!/usr/bin/env bash
# Snapshots on a schedule into a directory, and the export, import and move of host volumes.
. "$(dirname "$0")/../lib/data.sh"
mkdir saved declared unpacked
client_settings="host_volume \"declared\" { path = \"$work/declared\" }" add_plain_hosts c2
schedule() { steppe operator snapshot schedule "$@"; }
described() { (cd "$1" && find . -printf '%p %y %m %U:%G %T@ %l\n' -type f -printf '%p %n\n' -exec cksum {} + | sort); }
same_files() { described "$1" | diff - original; }
form_plain_cluster s1 c1 c2

expect_text "a missing directory is refused" 'schedule is unchanged.*No such file' schedule set "$work/nowhere"
expect_text "so is the one with the recovery key" 'holds the recovery key' schedule set "$work/s1/data"
expect_text "and too short an interval" 'interval must be from 5s' schedule set -interval 1s "$work/saved"
expect_text "nothing is scheduled then" 'no snapshots are scheduled' schedule status
expect_text "a schedule begins with a snapshot" 'Last Snapshot += steppe-.*read back' schedule set -interval 5s -retain 2 "$work/saved"
first=$(ls saved)
lacks "the recovery key is not known to have left" PrintedKeyID schedule run -json
must steppe operator root keyring recovery-key s1/data
expect_text "until it is printed" PrintedKeyID schedule run -json
expect_text "the schedule knows that it shares the server's disk" '"OnServerDisk": true' schedule status -json
refused "a shorter retention needs consent" 'delete-backups:snapshots' schedule set -retain 1 "$work/saved" </dev/null
expect_text "an omitted one stays" 'Retain += 2' schedule set "$work/saved"

expect "a volume is created" create_volume data c1
data=$(volume_path data c1)
[ -d "$data" ] || exit
mkdir -m 700 "$data/private"; head -c 20M /dev/urandom >"$data/private/rows"; ln "$data/private/rows" "$data/second"; ln -s private/rows "$data/link"
chown -hR 70:71 "$data"
described "$data" >original

bytes_before=$(wire_bytes lan)
expect_text "it is exported" 'Exported volume data' steppe volume export data data.tar
expect "without gzip, which would undo the growth by base64" test $(($(wire_bytes lan) - bytes_before)) -gt $((26 << 20))
expect "with its checksum" sha256sum -c data.tar.sha256
expect "tar unpacks it" tar -xf data.tar -C unpacked
expect "to the same files" same_files unpacked
head -c 18M data.tar >again.tar.part
expect_text "an export resumes" 'Resumed: 16 MiB' steppe volume export data again.tar
expect "to the same archive" cmp data.tar again.tar

import() { steppe volume import -node c2 "$@"; }
head -c 1M data.tar >cut.tar
expect_text "an import is begun" '"Received":1048576' curl -s -T cut.tar -H "X-Nomad-Token: $NOMAD_TOKEN" \
  "$NOMAD_ADDR/v1/node/$(node_id c2)/volume/declared/archive?sha256=$(cut -c1-64 data.tar.sha256)&size=$(stat -c %s data.tar)"
expect_text "it resumes" 'Resumed: 1.* MiB' import declared data.tar
expect "and gives the same files" same_files declared
expect_text "an import says how to make a missing volume" 'no volume absent: .steppe volume create' import absent data.tar
expect_text "an export says how to find one" 'no volume absent: .steppe volume status' steppe volume export -node c2 absent absent.tar
expect_text "files are not replaced unasked" '^Hint: -replace replaces' import declared data.tar
expect_text "a cut archive is refused" 'Truncated tar archive' import -replace declared cut.tar
printf damage | dd of=again.tar bs=1M seek=5 conv=notrunc status=none
expect_text "so is a damaged one" 'again.tar is damaged' import -replace declared again.tar
expect "the old files are whole" diff -r "$data" declared
tar -czf small.tgz original
expect "tar's own compressed archive replaces them" import -replace declared small.tgz
expect "all of them" test "$(ls -A declared)" = original

reader=$(token_with 'namespace "default" { capabilities = ["submit-job", "host-volume-write"] }
node { policy = "read" }
host_volume "declared" { policy = "read" }')
expect "who may mount a volume may export it" as "$reader" volume export -node c2 declared read.tar
expect_text "but no other" 'Permission denied' as "$reader" volume export data denied.tar
expect_text "an import needs the right to write" 'Permission denied' as "$reader" volume import -replace -node c2 declared read.tar
expect_text "so does a move" 'Permission denied' as "$reader" volume move data c2

cat >user.hcl <<'HCL'
job "user" {
  group "g" {
    volume "data" {
      type   = "host"
      source = "data"
      sticky = true
    }
    task "t" {
      driver = "raw_exec"
      config {
        command = "/bin/sleep"
        args    = ["600"]
      }
    }
  }
}
HCL
expect "a job uses the volume" steppe job run -detach user.hcl
until_text "on its node" '^c1$' running_on user
expect_text "nothing is imported under it" 'uses the volume: stop its job' steppe volume import -replace data small.tgz
expect_text "a move needs another node" 'on that node already' steppe volume move data c1

mknod "$data/private/null" c 1 3
described "$data" | grep -v /null >original

kill -STOP "$(agent_on c2)"
expect "a move to a node that hangs begins" steppe volume move -detach data c2
expect "it is cancelled" steppe volume move -cancel data
kill -CONT "$(agent_on c2)"
until_text "which leaves the one volume" '^ready$' volume_states data

expect_text "a volume moves, without its device file" 'The old copy is kept' steppe volume move data c2
until_text "its job follows, with its sticky claim" '^c2$' running_on user
expect "the files are the same" same_files "$(volume_path data c2)"
expect_text "the source keeps its device file" '^< ./private/null c' not same_files "$data"
until_text "but out of use" '^moved ready$' volume_states data
expect "it is deleted on request" steppe volume delete -type host "$(volume_id data c1)"

expect_text "a drain names the command" 'steppe volume move -node [0-9a-f]{8} data NODE' steppe node drain -enable -yes -detach "$(node_id c2)"
data=$(volume_path data c2)
expect_text "the volume leaves the drained node" 'The old copy is deleted' steppe volume move -delete-source data c1
expect "nothing of it stays there" test ! -e "$data"
until_text "the job runs again" '^c1$' running_on user

stop_agent_on s1 KILL; start_agent_on s1
retained() { [ ! -e "saved/$first" ] && find saved -type f | wc -l; }
until_text "the schedule goes on, and retains two" '^2$' retained
mv saved away
until_text "a snapshot fails" 'No such file' schedule run
expect_text "the status says why" 'Error += .*No such file' schedule status
for file in away/*.snap; do expect "a saved snapshot is sound" steppe operator snapshot inspect "$file"; done
mv away saved
expect_text "the next success clears the error" '"Error": ""' schedule run -json
expect "the schedule is deleted" schedule delete
expect_text "and is gone" 'no snapshots are scheduled' schedule run
end_test
