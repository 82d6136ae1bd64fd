#!/usr/bin/env bash
# What CUDA's images and Compose projects expect of a rig: the right driver, EGL, shared cards, and limits on a card that slept.
# shellcheck disable=SC2016 # tasks expand their own variables
. "$(dirname "$0")/../lib/container.sh"
. "$(dirname "$0")/../lib/rig.sh"
python3 /src/tests/integration/programs/cuda_images.py "$storage"
nvidia_card 1 "RTX 3080" 10240
nvidia_card 2 L4 24576; put "$nvml/$(slot 2)" brand=14
nvidia_card 3 "RTX 5080" 16384; put "$nvml/$(slot 3)" driver=580.95.05 cuda=13000
echo egl >"$rig/usr/lib/libEGL_nvidia.so.0"

# A directory in a file's place fails to be read, as a limit of a sleeping card does.
amd_card 4
put "$(pci 4)/power" runtime_status=suspended control=auto
rm "$(hwmon 4)/power1_cap_max"; mkdir "$(hwmon 4)/power1_cap_max"

configure
devices_plugin 'interval = "200ms"
    profile "frugal" {
      model             = "*6800*"
      power_limit_watts = 150
    }' >>"$work/agent.hcl"
start_node

wants() { printf 'resources {\n device "%s" {}\n}\n' "$1"; }
geforce=$(wants 'nvidia/gpu/NVIDIA GeForce RTX 3080')
data_centre=$(wants 'nvidia/gpu/NVIDIA GeForce L4')
report='for d in $(echo $LD_LIBRARY_PATH | tr : " "); do cat $d/libcuda.so.1 2>/dev/null && break; done
  echo linked: $(cat /usr/lib/libcuda.so.1) on $NVIDIA_VISIBLE_DEVICES'
ends() { until_text "$1 ends" '^complete$' status_of "$1" >/dev/null; }

expect_text "a node publishes its version of CUDA" 'gpu.cuda_version += 1[23]\.[04]$' node_status -verbose
write_job old "$(image=cuda:13 script true)" "$geforce"
expect_text "a plan names the driver that an image needs" \
  'needs CUDA 13.0 \(NVIDIA.s driver 580 or later\), and the GPU has CUDA 12.4, driver 550' steppe job plan "$work/old.hcl"

job served "$(image=cuda:13 script "$report; sleep 600")" "$(wants nvidia/gpu)"
prints "the image goes to a card that takes its own library" served "^linked: the image's libcuda on GPU-2$"
prints "which comes first on the loader's path" served "^the image's libcuda$"
job newer "$(image=cuda:13 script "$report")" "$(wants nvidia/gpu)"
prints "or to the newer driver, whose library a GeForce card needs" newer "^linked: the host's libcuda on GPU-3$"
steppe job stop served >/dev/null
job older "$(image=cuda:12 script "$report")" "$data_centre"
prints "an older library of the image is not used" older "^the host's libcuda$"

job forced "$(image=cuda:13 script "$report; cat /usr/share/glvnd/egl_vendor.d/10_nvidia.json")" "$geforce
env { NVIDIA_DISABLE_REQUIRE = \"1\" }"
prints "the check can be turned off" forced "^linked: the host's libcuda on GPU-1$"
prints "EGL learns of the driver" forced 'library_path.*libEGL_nvidia.so.0'
job unreserved "runtime = \"nvidia\"
$(image=cuda:13 script true)" 'env { NVIDIA_VISIBLE_DEVICES = "0" }'
fails "the node judges what the scheduler has not" unreserved 'GPU 0000:01:00.0: the image needs CUDA 13.0'
ends newer; ends older; ends forced

mkdir "$work/photos"; cd "$work/photos" || exit 1
service() { printf '  %s: {image: "busybox:1", command: [sleep, "600"], stop_signal: SIGKILL, gpus: %s}\n' "$@"; }
{
  echo services:
  service video '[{driver: nvidia, device_ids: ["0"]}]'
  service learning '[{driver: nvidia, device_ids: ["2", GPU-1]}]'
  service all '[{driver: nvidia, count: all}]'
} >compose.yaml
cards_of() { steppe compose exec -T "$1" sh -c 'echo $NVIDIA_VISIBLE_DEVICES'; }
expect "three services ask for the same card" steppe compose up
expect_text "an index names it" '^GPU-1$' cards_of video
expect_text "as does an id, beside a card of another model" '^GPU-1,GPU-3$' cards_of learning
expect_text "and all means all" '^GPU-1,GPU-2,GPU-3$' cards_of all
write_job alone "$(script true)" "$geforce"
expect_text "a job file's task waits for a card of its own" 'in use' steppe job plan "$work/alone.hcl"

expect_text "a profile is not refused for a limit that cannot be read" 'frugal. waits until' node_events
expect_text "a sleeping card is healthy, and is not read" '0000:04:00.0 .*true +0 % +- ' node_status
rmdir "$(hwmon 4)/power1_cap_max"; put "$(hwmon 4)" power1_cap_max=293000000
put "$(pci 4)/power" runtime_status=active
until_text "awake, it gets its limit" '^150000000$' cat "$(hwmon 4)/power1_cap"
end_test
