# Sourced after lib/agent.sh: programs/fake_hub.py as the agent's HF_ENDPOINT. Its requests are in $work/hub.log.
# shellcheck disable=SC2154 # lib/agent.sh sets work and port
hub=$work/hub
export HF_ENDPOINT=http://127.0.0.1:$((port + 3))
mkdir "$hub"
python3 /src/tests/integration/programs/fake_hub.py "$hub" $((port + 3)) $((port + 4)) >"$work/hub.log" 2>"$work/hub.errors" &
hub_pid=$!
at_end() { kill "$hub_pid" 2>/dev/null; }
for _ in $(seq 300); do (exec 3<>"/dev/tcp/127.0.0.1/$((port + 3))") 2>/dev/null && break; sleep 0.1; done

# publish MODEL/REVISION/FILE TEXT: for the owner acme.
publish() { mkdir -p "$(dirname "$hub/acme/$1")"; echo "$2" >"$hub/acme/$1"; }

# model_job ID SOURCE [OPTION...]: writes $work/ID.hcl, whose task prints the model's files and stays.
# $in_job and $in_task add lines, and $afterwards replaces the staying.
model_job() {
  local prompt_update='update { min_healthy_time = "0s" }'
  cat >"$work/$1.hcl" <<HCL
job "$1" {
  ${in_job:-$prompt_update}
  group "g" {
    task "t" {
      driver = "raw_exec"
      config {
        command = "/bin/sh"
        args    = ["-c", "cd local/model; grep -rI . | sort; ${afterwards:-exec sleep 1000}"]
      }
      ${in_task:-}
      artifact {
        source      = "$2"
        destination = "local/model"
        options {
          $(printf '%s\n' "${@:3}")
        }
      }
    }
  }
}
HCL
}
