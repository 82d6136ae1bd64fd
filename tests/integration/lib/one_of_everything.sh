# Declares one object of each kind by its own command, on a cluster of lib/restic.sh with the host s1. It needs lib/content.sh,
# lib/redfish.sh and lib/stored_objects.sh. Every secret has "sesame" in it. Network boot itself needs a real machine.
# shellcheck disable=SC2154,SC2016 # the libraries set the variables, and the servers expand ${...}

declare_settings() {
  must steppe cluster settings pin-images=off kept-pulls=1500MiB
  must steppe operator scheduler set-config -memory-oversubscription=true -preempt-system-scheduler=false
  must steppe operator autopilot set-config -max-trailing-logs 321
  must steppe cluster address add cluster.test
}

declare_access() {
  store_tenancy shop
  store_access shop
  must api node/pools -f -d '{"Name": "odd", "Description": "${no.template}", "Meta": {"a.b/c": "d"}, "NodeIdentityTTL": "48h"}'
  must steppe acl auth-method create -name office -type OIDC -token-locality global -max-token-ttl 24h -config "{
    \"OIDCDiscoveryURL\": \"http://$gateway:5000\", \"OIDCClientID\": \"steppe\", \"OIDCClientSecret\": \"oidc-sesame\",
    \"AllowedRedirectURIs\": [\"http://localhost:4649/oidc/callback\"], \"ClaimMappings\": {\"http://a.test/team\": \"team\"}}"

  local team
  for team in red green blue; do
    must steppe acl binding-rule create -auth-method office -bind-type role -bind-name '${value.team}' -selector "value.team == $team"
  done
  must steppe intention create -deny '*' db
  must steppe connect name bind db shop
}

declare_workloads() {
  must steppe volume create - <<<$'type = "host"\nname = "data"\nnamespace = "shop"\nnode_id = "s1"\nparameters { mode = "0750" }'
  must steppe volume register - <<<$'type = "host"\nname = "srv"\nnode_id = "s1"\nhost_path = "/srv"'
  must steppe address add -namespace shop 10.96.0.80
  must steppe ingress enable -detach -image steppe.internal/caddy:1 -acme-directory "https://$gateway:14000/dir" -acme-ca bmc/controller.crt

  must steppe var put shared/db password=db-sesame
  content_job web docker $'image = "busybox:1"\ninit = true\nargs = ["sleep", "9999"]' 'template {
    data        = "{{ with nomadVar \"shared/db\" }}{{ .password }}{{ end }}"
    destination = "secrets/password"
  }'
  must steppe job run -detach -grant web.hcl
  image_job plug busybox:1
  sed -i '/update {/,/migrate/d; 1a type = "batch"\nparameterized { meta_required = ["action", "machine", "socket"] }' plug.hcl
  must steppe job run plug.hcl

  mkdir blog
  printf 'services:\n  app:\n    image: busybox:1\n    init: true\n    command: sleep 9999\n' >blog/compose.yaml
  must steppe compose up -f blog/compose.yaml
}

declare_machines() {
  must steppe channel follow -key bmc/controller.crt -interval 48h -policy rollout -canaries 0 -window '0 2 * * *' -window-duration 3h
  must steppe netboot allow -name m1 -node-pool shop 02:00:5E:10:00:01
  must steppe netboot deny 0b7e5c1e-51f0-4c5e-9d55-6f1f6f0e2a11
  must steppe machine power set m1 -redfish "$controller" -user admin -password-file - <<<open-sesame
  must steppe machine power set m2 -job plug -meta socket=3
  must steppe machine profile apply - <<'HCL'
profile "shop" {
  select { node_pool = ["shop"] }
}
kernel { sysctl = { "vm.swappiness" = 7 } }
file "/etc/steppe/key" { content = "file-sesame" }
HCL
}

declare_safety() {
  must steppe notify set -type webhook -kind 'rollout-*' -severity critical phone "http://$gateway:9000/hook-sesame"
  must steppe notify set -type heartbeat -interval 24h pulse "http://$gateway:9000/pulse-sesame"
  must steppe operator snapshot schedule set -interval 720h -retain 5 /srv
  AWS_ACCESS_KEY_ID=id-sesame AWS_SECRET_ACCESS_KEY=s3-sesame \
    set_up_backups -detach -keep-monthly 0 -verify-interval 0 -s3-endpoint "http://$gateway:8333" s3://backups/first
}

# The variables to which the export of all that refers.
put_secrets() {
  must steppe var put shared/db password=db-sesame
  local -x NOMAD_NAMESPACE=steppe
  must steppe var put auth-method/office client_secret=oidc-sesame
  must steppe var put backup access_key_id=id-sesame secret_access_key=s3-sesame
  must steppe var put notify/phone "url=http://$gateway:9000/hook-sesame"
  must steppe var put notify/pulse "url=http://$gateway:9000/pulse-sesame"
  must steppe var put power/m1 password=$'open-sesame\n'
  must steppe var put profile/shop file_etc_steppe_key_content=file-sesame
}
