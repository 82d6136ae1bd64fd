#!/usr/bin/env bash
# (long) Two blank guests start from the generic image. A browser alone makes them a cluster, and runs a container on each.
# shellcheck disable=SC2034 # for lib/generic.sh
image_words=(-var nvidia=none) # which takes long to compile
. "$(dirname "$0")/../lib/generic.sh"

for n in 1 2; do
  flash $n
  truncate -s 8G "$work/disk-$n"
  printf 'label: gpt\nname="<b>Photos</b>"\n' | sfdisk --quiet "$work/disk-$n"
  boot $n -drive "if=none,id=own,format=raw,cache=unsafe,file=$work/disk-$n" -device virtio-blk-pci,drive=own,bootindex=0
done

# The guests reach no registry that they would trust, so the job brings its image.
cd "$work/www" || exit
tar -cf layer.tar -C /usr bin/busybox
jq -n --arg layer "sha256:$(sha256sum <layer.tar | cut -c1-64)" \
  '{architecture: "amd64", os: "linux", config: {}, rootfs: {type: "layers", diff_ids: [$layer]}}' >config.json
echo '[{"Config": "config.json", "RepoTags": ["web:1"], "Layers": ["layer.tar"]}]' >manifest.json
tar -cf web.image manifest.json config.json layer.tar
cat >web.hcl <<HCL
job "web" {
  group "web" {
    count = 2
    network {
      port "http" { static = 8080 }
    }
    task "httpd" {
      driver = "docker"
      artifact { source = "$files/web.image" }
      template {
        data        = "hello from {{ env \"node.unique.name\" }}"
        destination = "local/index.html"
      }
      config {
        load  = "web.image"
        image = "web:1"
        args  = ["/bin/busybox", "httpd", "-f", "-p", "8080", "-h", "/local"]
        ports = ["http"]
      }
    }
  }
}
HCL

code() { console "$1" | sed -n 's/.*maintenance: code //p' | tail -n 1; }
for n in 1 2; do
  until_text "guest $n shows its address" "https://10.97.0.$n:4646" console $n || exit
  until_text "and a code" . code $n
done
node /src/agent/ui/tests/setup.js 10.97.0.1 "$(code 1)" 10.97.0.2 "$(code 2)" web.hcl || { bad "the set-up in a browser"; exit; }
until_text "the first machine's container answers" 'hello from first' curl -s -m 5 http://10.97.0.1:8080/
until_text "and the second's" 'hello from second' curl -s -m 5 http://10.97.0.2:8080/
end_test
