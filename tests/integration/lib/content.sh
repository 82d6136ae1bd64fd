# Images, programs and jobs for the scripts of lib/site.sh that put content into the cluster.
# shellcheck disable=SC2154 # lib/agent.sh sets work
make_image() { must /src/tests/integration/programs/content_image.py "$@"; }

# make_program FILE VERSION [MEGABYTES]: a script that prints its version, with so many random bytes behind its end.
make_program() {
  printf '#!/bin/sh\necho version %s\ntrap exit INT TERM\nsleep 9999 &\nwait\nexit\n' "$2" >"$1"
  head -c "${3:-0}000000" /dev/urandom >>"$1"
  chmod +x "$1"
}

# content_job NAME DRIVER CONFIG [LINES-OF-THE-TASK] [LINES-OF-THE-GROUP]: writes NAME.hcl. It may take
# $deadline_seconds to start.
content_job() {
  cat >"$1.hcl" <<HCL
job "$1" {
  group "g" {
    update {
      min_healthy_time  = "0s"
      healthy_deadline  = "${deadline_seconds:-80}s"
      progress_deadline = "$((${deadline_seconds:-80} + 10))s"
    }
    migrate { min_healthy_time = "0s" }
    restart { delay = "1s" }
    ${5:-}
    task "t" {
      driver = "$2"
      config {
        $3
      }
      resources { memory = 64 }
      ${4:-}
    }
  }
}
HCL
}
image_job() { content_job "$1" docker "image = \"$2\"" "${@:3}"; }
program_job() { content_job "$1" exec 'command = "app"' "artifact { source = \"${2:-./app}\" }" "${3:-}"; }

# versions_of JOB: what its running allocations have printed, each once.
versions_of() { for id in $(live "$1" ID); do steppe alloc logs "$id"; done | sort -u | xargs; }
prints() { [ "$(versions_of "$1")" = "$2" ]; }

# fill_disk HOST: leaves 600 MiB, which is less than the store's reserve. Removing /srv/ballast undoes it.
fill_disk() { must on "$1" sh -c 'fallocate -l $(($(df --output=avail -m /srv | tail -n 1) - 600))M /srv/ballast'; }
files_on() { on "$1" sh -c 'ls /var/lib/steppe/content/files 2>/dev/null; true'; }
uploads_on() { on "$1" sh -c 'ls /var/lib/steppe/content/uploads 2>/dev/null; true'; }
has_files_of() { [ "$(files_on "$1")" = "$(files_on "$2")" ]; }
leader_name() { query operator/raft/configuration '.Servers[] | select(.Leader).Node | sub(".global"; "")'; }

# `docker` then builds small images, for `compose up` and `container image push`.
use_stand_in_docker() {
  mkdir -p "$work/programs"
  ln -sf /src/tests/integration/programs/stand_in_docker.py "$work/programs/docker"
  PATH=$work/programs:$PATH
}

# These need Debian's caddy and pebble in /tmp/acme. point_names ADDRESS [NAME...] sets DNS for names below example.org.
point_names() {
  local name
  for name in "${@:2}"; do sed -i "/ $name$/d" "$work/names"; echo "$1 $name" >>"$work/names"; done
  kill -HUP "$(cat "$work/dnsmasq.pid")"
}
start_authority() {
  touch "$work/names"
  must dnsmasq --no-resolv --no-hosts --addn-hosts="$work/names" --local=/#/ --listen-address="$gateway" --bind-interfaces \
    --user=root --pid-file="$work/dnsmasq.pid"
  must openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 1 -subj /CN=pebble \
    -addext "subjectAltName=IP:$gateway" -keyout "$work/pebble.key" -out "$work/pebble.pem"
  jq -n --arg at "$gateway" --arg files "$work/pebble" '{pebble: {listenAddress: ($at + ":14000"), httpPort: 80, tlsPort: 443,
    managementListenAddress: ($at + ":15000"), certificate: ($files + ".pem"), privateKey: ($files + ".key")}}' >"$work/pebble.json"
  PEBBLE_VA_NOSLEEP=1 PEBBLE_WFE_NONCEREJECT=0 /tmp/acme/usr/bin/pebble -config "$work/pebble.json" -dnsserver "$gateway:53" \
    >"$work/pebble.log" 2>&1 &
  disown
  await curl -fsS --cacert "$work/pebble.pem" -o "$work/authority.pem" "https://$gateway:15000/roots/0"
}
push_caddy() {
  mkdir -p "$work/caddy"
  cp "${CADDY:-/tmp/acme/usr/bin/caddy}" "$work/caddy/caddy"
  {
    printf 'FROM busybox:1\nCOPY caddy /usr/bin/caddy\n'
    # conda-forge's build needs the loader too, although ldd calls it static.
    ldd /tmp/acme/usr/bin/caddy | grep -oE '/[^ ]+' | while read -r library; do
      cp "$library" "$work/caddy/"
      echo "COPY ${library##*/} $library"
    done
  } >"$work/caddy/Dockerfile"
  must docker build --tag=caddy:1 -- "$work/caddy"
  must steppe container image push -namespace steppe caddy:1
}
# enable_ingress NODE [FLAG...]
enable_ingress() {
  push_caddy
  steppe ingress enable -node "$1" -image steppe.internal/caddy:1 -acme-directory "https://$gateway:14000/dir" -acme-ca "$work/pebble.pem" "${@:2}"
}
visit() { curl -sS -m 30 --cacert "$work/authority.pem" "${@:2}" "https://$1"; }
certificates_issued() { grep -c 'Issued certificate' "$work/pebble.log"; }

# shop NAMESPACE VERB...: `steppe compose` in the folder of the project "shop", with the namespace's own .env.
shop() {
  [ -d "$work/shop" ] || cp -r /src/tests/data/compose-shop "$work/shop"
  printf 'HOST=%s.example.org\nOWNER=%s\nDATABASE_PASSWORD=sesame-%s\n' "$1" "$1" "$1" >"$work/$1.env"
  (cd "$work/shop" && NOMAD_NAMESPACE=$1 steppe compose "${@:2}" -env-file "$work/$1.env")
}
# shop_runs NAMESPACE GROUP FIELD
shop_runs() {
  query "job/shop/allocations?namespace=$1" \
    "map(select(.TaskGroup == \"$2\" and .DesiredStatus == \"run\" and .ClientStatus == \"running\").$3) | unique | join(\" \")"
}
in_shop() { steppe alloc exec -namespace "$1" -i=false -t=false "$(shop_runs "$1" "$2" ID | cut -d' ' -f1)" sh -c "$3"; }

# shop_outlives_nodes FIRST SECOND THIRD: the shop and the ingress start on FIRST, and are moved to SECOND. That is then
# destroyed by `destroy_node`, and both fail over to THIRD. No other node may take work. `in_time` waits as until_text does.
# $work/override.yaml may have more for the project.
shop_outlives_nodes() {
  start_authority
  point_names "${address[$1]}" default.example.org
  close_node "$2"
  close_node "$3"
  must steppe namespace apply steppe
  expect "the ingress starts" enable_ingress "$1"
  printf 'x-steppe:\n  standby_pause: 30s\n' >>"$work/override.yaml"
  expect "the project starts" shop default up -f compose.yaml -f "$work/override.yaml"
  in_time "it answers by HTTPS" 'notes=default visits=' visit default.example.org
  must in_shop default db "psql -U postgres -c \"insert into notes values ('moved')\""

  open_node "$2"
  expect "its node is drained with its data" steppe node drain -enable -yes -move-data "$(node_id "$1")"
  in_time "health says that DNS has the old node" "name-misdirected: .* points to node $1," conditions_of shop
  point_names "${address[$2]}" default.example.org
  in_time "it answers from the next node, with its rows" 'notes=default,moved visits=' visit default.example.org
  expect_text "all its services are there" "^$2 $2 $2$" echo "$(shop_runs default db NodeName) $(shop_runs default web NodeName)" \
    "$(shop_runs default cache NodeName)"

  open_node "$3"
  must in_shop default db "psql -U postgres -c \"insert into notes values ('saved')\""
  in_time "the project is copied" "to node $3" steppe job home copy shop
  in_time "the ingress is copied" "to node $3" steppe job home copy -namespace steppe ingress
  destroy_node "$2"
  in_time "the node is down" " $2 .* down" steppe node status
  expect "the project fails over" steppe job home failover -yes shop
  must steppe cluster member remove -yes "$2"
  expect_text "the ingress fails over, after the node's removal" 'Point your names' steppe job home failover -yes -namespace steppe ingress
  in_time "health says that DNS has the dead node" "name-misdirected: .* points to node $2," conditions_of shop
  point_names "${address[$3]}" default.example.org
  in_time "it answers from the third node, with its rows" 'notes=default,moved,saved visits=' visit default.example.org
  expect_text "and has its first certificate" '^1$' certificates_issued
}
