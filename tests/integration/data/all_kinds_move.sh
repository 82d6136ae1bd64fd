#!/usr/bin/env bash
# Host paths and configured, named and dynamic volumes move, move back, and are exported and imported alike.
. "$(dirname "$0")/../lib/site.sh"
client_settings='host_volume "conf" { path = "/var/lib/conf" }'
host_directories=/var/lib/conf
form_cluster s1 c1
must steppe cluster settings kept-pulls=off # A move below needs the registry.

cat >db.hcl <<'HCL'
job "db" {
  group "g" {
    ephemeral_disk { migrate = true }
    volume "dynamic" {
      type   = "host"
      source = "pg"
    }
    volume "configured" {
      type   = "host"
      source = "conf"
    }
    task "t" {
      driver = "docker"
      config {
        image   = "busybox"
        args    = ["sh", "-c", "trap exit TERM INT; sleep 9999 & wait"]
        volumes = ["/srv/db/:/path", "/srv/db/wal:/inner"]
        mount {
          source = "files"
          target = "/named"
        }
      }
      artifact {
        source      = "http://10.96.0.254:8000/pg.hcl"
        destination = "downloads"
      }
      volume_mount {
        volume      = "dynamic"
        destination = "/dynamic"
      }
      volume_mount {
        volume      = "configured"
        destination = "/configured"
      }
      resources { memory = 64 }
    }
  }
}
HCL
mounts='/path /inner /named /dynamic /configured /local'
named=/var/lib/steppe/containers/volumes/default/files
put() { must in_task db "for at in $mounts; do echo $1 >>\$at/rows; done"; }
rows() { in_task db "for at in $mounts; do xargs <\$at/rows; done | uniq -c | xargs"; }
drain() { timeout 120 "$bin/steppe" node drain -enable -yes -move-data "$(node_id "$1")"; }
has_stopped() { [ "$(query job/db/allocations 'all(.ClientStatus != "running")')" = true ]; }
attribute() { on "$1" python3 -c 'import os, sys; print(os.getxattr(*sys.argv[1:]).hex())' "$2" "$3"; }

printf 'type = "host"\nname = "pg"\nnode_id = "%s"\n' "$(node_id c1)" >pg.hcl
must steppe volume create pg.hcl
python3 -m http.server -b $gateway 8000 >files.log 2>&1 &
disown
await curl -fs "http://$gateway:8000/db.hcl"
must steppe job run -detach db.hcl
await runs_on db c1
first=$(live db ID)
put one
must in_task db 'head -c 20000000 /dev/urandom >/path/pages; truncate -s 200G /named/disk; echo end >>/named/disk'
must on c1 python3 -c 'import os, sys
for name in "security.NTACL", "trusted.overlay.opaque": os.setxattr(sys.argv[1], name, b"y")' $named/rows

kill "$(pgrep -of 'docker-registry serve')"
expect_text "a drain fails if the new node cannot get the image" 'not moved.*could not start there' drain c1
expect "and has stopped nothing" test "$(live db ID)" = "$first"
docker-registry serve registry.yml >>registry.log 2>&1 &
disown
await curl -fs "http://$gateway:5000/v2/"

must on s1 sh -c 'mkdir /srv/db; echo own >/srv/db/file'
expect_text "a host path overwrites no files" 'Volume /srv/db: not moved: the new node has files there' drain c1
expect_text "they stay" '^own$' on s1 cat /srv/db/file
expect "and so does the job" test "$(live db ID)" = "$first"
must on s1 rm -r /srv/db

expect "a drain takes all kinds along" drain c1
expect "and ends when the job runs" runs_on db s1
expect_text "with all its data" '^6 one$' rows
expect_text "its artifact was fetched there once, beforehand" '^1$' grep -c '^10.96.0.1 .*GET /pg.hcl' files.log
expect_text "Samba's attributes have arrived" '^79$' attribute s1 $named/rows security.NTACL
expect_text "and those of overlayfs" '^79$' attribute s1 $named/rows trusted.overlay.opaque
expect_text "a sparse file has its size and its end" '^214748364804 end$' in_task db 'echo $(stat -c %s /named/disk) $(tail -c 4 /named/disk)'
lacks "no data is left behind" data-split api 'conditions?pending=true' -f

put two
expect_text "a volume does not move to where its job cannot run" 'not ready and eligible' steppe volume move /srv/db c1
await steppe node eligibility -enable "$(node_id c1)"
before=$(wire_bytes to-c1)
expect_text "a host path moves back, with all that its job has" 'Moved volume /srv/db' timeout 120 "$bin/steppe" volume move /srv/db c1
expect "the job runs there" runs_on db c1
expect_text "with the newer rows" '^6 one two$' rows
expect "the retired copies were the base" test $(($(wire_bytes to-c1) - before)) -lt 8000000

expect_text "the old copy of a configured volume is deleted on request" 'old copy is deleted' \
  steppe volume move -delete-source -node s1 conf c1
expect "its directory stays, empty" on s1 rmdir /var/lib/conf
expect_text "nothing is imported into a host path in use" 'uses the volume' steppe volume import -replace /srv/db db.hcl

must steppe job stop -detach db
await has_stopped
expect_text "a named volume is found by its home, and exported without its holes" 'KiB, verified' steppe volume export files files.tar
mkdir unpacked
expect "tar unpacks it" tar -C unpacked -xf files.tar
expect_text "with the sparse file" '^end$' tail -c 4 unpacked/disk
expect_text "a mistyped name makes no volume" 'offers no volume seed' steppe volume import -node s1 seed files.tar
expect "an import makes a named volume on request" steppe volume import -node s1 -kind named seed files.tar
expect_text "with the attributes" '^79$' attribute s1 ${named%/*}/seed/rows security.NTACL
expect "a host path is exported" steppe volume export /srv/db path.tar
expect "and imported as another" steppe volume import -node s1 /srv/other/db path.tar
expect_text "with its files" '^one two$' on s1 xargs -a /srv/other/db/wal/rows
expect_text "the agent's own files are no host path" "agent's own directory" steppe volume export -node s1 /var/lib/steppe/server own.tar

acl=0200000001000600ffffffff02000400e110000004000400ffffffff10000400ffffffff20000000ffffffff
must on s1 python3 -c 'import os, sys; os.setxattr("/srv/other/db/rows", "system.posix_acl_access", bytes.fromhex(sys.argv[1]))' $acl
must on s1 tar --acls -C /srv/other/db -cf acl.tar rows
expect "an archive of tar --acls is imported" steppe volume import -node c1 /srv/acl acl.tar
expect_text "with its ACL" "^$acl$" attribute c1 /srv/acl/rows system.posix_acl_access
end_test
