# Sourced after lib/container.sh: builds of the image app:latest, and the sources of programs/moody_sources.py.
# shellcheck disable=SC2154 # lib/container.sh sets work, storage and node_ip
cd "$work" || exit 1
mkdir -p www

# publish BUILD: moves the tag to an image whose file /version says BUILD.
publish() { python3 /src/tests/integration/programs/tool_images.py "$storage" "$1"; }
digest() { cat "$storage/docker/registry/v2/repositories/library/app/_manifests/tags/latest/current/link"; }
# mood WORD: also empties the file `requests`.
mood() { echo "$1" >mood; : >requests; }

for name in good portal; do
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=$name \
    -addext "subjectAltName=IP:$node_ip" -keyout $name.key -out $name.pem 2>/dev/null
done
mood fine
python3 /src/tests/integration/programs/moody_sources.py "$storage" "$work" "$node_ip" >>requests 2>/dev/null &
started+=($!)
until_text "the sources are up" '^ready' cat requests

# app [CONFIG [TASK [GROUP]]]: prints a service whose task exits in the build "broken". $image, $setting and $reverts change it.
app() {
  cat <<HCL
job "app" {
  group "g" {
    update {
      min_healthy_time = "1s"
      auto_revert      = ${reverts:-true}
    }
    restart {
      attempts = 0
      mode     = "fail"
    }
    reschedule {
      attempts  = 0
      unlimited = false
    }
    ${3:-}
    task "t" {
      driver      = "docker"
      kill_signal = "SIGKILL"
      env { SETTING = "${setting:-1}" }
      config {
        $(image=${image:-app} script 'grep -q broken /version || exec sleep 600; exit 1')
        ${1:-}
      }
      ${2:-}
    }
  }
}
HCL
}
deploy() { app "$@" | steppe job run -; }
deployment() { curl -s "$STEPPE_ADDR/v1/job/app/deployment" | jq -r '"\(.JobVersion) \(.Status)"'; }
# Prints the build of each running instance.
builds() {
  local id
  for id in $(allocs_of app | jq -r '.[] | select(.DesiredStatus == "run" and .ClientStatus == "running") | .ID'); do
    steppe alloc exec -i=false "$id" cat /version
  done
}
