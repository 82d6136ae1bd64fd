#!/usr/bin/env bash
# (long) An artifact and an image's layer go on where a power cut has broken them off.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/keepers.sh
server_settings='heartbeat_grace = "10m"'
form_cluster s1 c1
close_node s1

# The image's largest layer also serves as the artifact.
repository=http://$gateway:5000/v2/library/busybox
types=application/vnd.oci.image
manifest() { curl -sS -H "Accept: $types.manifest.v1+json, $types.index.v1+json" "$repository/manifests/$1"; }
image=$(manifest 1 | jq -r '.manifests[0].digest // "1"')
read -r size digest < <(manifest "$image" | jq -r '.layers | max_by(.size) | "\(.size) \(.digest)"')
must tc qdisc add dev lan root tbf rate $((size / 8))bps burst 16k latency 100ms

must steppe job run -detach - <<HCL
job "app" {
  task "t" {
    driver = "docker"
    artifact {
      source = "$repository/blobs/$digest"
      options { checksum = "$digest" }
    }
    config {
      image = "busybox:1"
      args  = ["sleep", "9999"]
    }
  }
}
HCL
marks() { on c1 find /var/lib/steppe -path "*/$1/*.downloads/*.mark" -size +0; }
ranges() { grep -c "GET .*${digest}[^ ]* HTTP/1.1\" 206" registry.log; }

for store in alloc containers; do
  until_text "a part is saved below $store" mark marks $store
  sleep 1
  power_off c1
  power_on c1
done
until_text "the task runs" '^c1$' live app NodeName
expect_text "each download has asked for its rest" '^2$' ranges
expect "no part is left" test -z "$(marks '*')"
end_test
