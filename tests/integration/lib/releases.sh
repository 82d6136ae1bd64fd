# Versions of a job "app" with an artifact, for the scripts of lib/site.sh.
# shellcheck disable=SC2154 # lib/site.sh sets work and gateway
mkdir -p files log
python3 -u -m http.server -b "$gateway" -d files 8000 >files.log 2>&1 &
await curl -sf "http://$gateway:8000/"

# publish NAME [COMMANDS]: makes the program of a release, which notes its start in log/starts.
publish() { printf 'echo %s >>/log/starts\n%s\ntrap exit TERM; sleep 9999 & wait\n' "$1" "${2:-}" >"files/$1"; }
starts() { xargs <log/starts; }

# job_of NAME: prints the job. $job_type, $image, $reverts and $deadlines change it.
job_of() {
  cat <<HCL
job "app" {
  type = "${job_type:-service}"
  group "g" {
    restart {
      attempts = 0
      mode     = "fail"
    }
    update {
      min_healthy_time = "${healthy_after:-1s}"
      auto_revert      = ${reverts:-true}
      ${deadlines:-}
    }
    task "t" {
      driver = "docker"
      artifact { source = "http://$gateway:8000/$1" }
      resources { memory = 64 }
      env { DEVICE = "\${node.unique.name}" }
      config {
        image   = "${image:-busybox:1}"
        args    = ["sh", "/local/$1"]
        volumes = ["$work/log:/log"]
      }
    }
  }
}
HCL
}
# release NAME [FLAG...]
release() { job_of "$1" | steppe job run "${@:2}" -; }
deployed() { [ "$(query job/app/deployment .Status)" = successful ]; }
devices() { query job/app/devices '.Devices | map("\(.NodeName)=\(.Version // "-")/\(.State)") | join(" ")'; }

# Holds the update lock of the allocation on c1, $held, as its task would, until the file `holding` is removed.
hold_lock() {
  held=$(live app ID)
  touch holding
  on c1 sh -c 'exec 9>>"$0"; flock 9; echo mixing >&9; while [ -e holding ]; do sleep 0.1; done' \
    "/var/lib/steppe/alloc/$held/alloc/update.lock" &
  await in_task app 'grep mixing /alloc/update.lock'
}
