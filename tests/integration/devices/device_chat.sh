#!/usr/bin/env bash
# (long) (host) The manual's chat job with a real model from Hugging Face answers on three nodes, on the processor, after one download.
model=HuggingFaceTB/SmolLM2-135M-Instruct
runtime=build/test/peers/transformers
skip() { echo "SKIPPED ${0##*/}: $1"; exit 0; }

if [ -z "${CHAT_RUNTIME:-}" ]; then
  cd "$(dirname "$0")/../../.." || exit 1
  has_runtime() { compgen -G "$runtime/conda-meta/transformers-*" >/dev/null; }
  has_runtime || ! command -v micromamba >/dev/null ||
    tests/integration/online micromamba create -qy -p "$PWD/$runtime" -c conda-forge pytorch-cpu transformers 'libblas=*=*openblas'
  has_runtime || skip "it needs micromamba in PATH, to install pytorch-cpu and transformers from conda-forge"
  exec tools/sdk/sdk run env CHAT_RUNTIME=/src/$runtime tests/integration/devices/device_chat.sh
fi

tunnel=/src/tests/integration/programs/hub_tunnel.py
if [ $$ != 1 ]; then
  # The build root has the authorities that the host trusts in /run, which the cluster's hosts do not see.
  ! cp /run/ca-certificates.crt /tmp/authorities.pem || export SSL_CERT_FILE=/tmp/authorities.pem
  /src/tests/integration/online curl -fsSL -m 30 -o /dev/null "https://huggingface.co/$model/resolve/main/config.json" ||
    skip "$model cannot be had from huggingface.co"
  /src/tests/integration/online python3 $tunnel outside /tmp/hub.socket /tmp/hub.bytes &
fi
images=nginx disk_type=folder
. "$(dirname "$0")/../lib/site.sh"
python3 $tunnel inside /tmp/hub.socket $gateway 3128 &
disown
export HTTPS_PROXY=http://$gateway:3128 NO_PROXY=10.96.0.0/24
form_cluster s1 c1 c2

# The image is a stand-in with Debian's C library, and the runtime is mounted into it. Nothing else differs.
sed "s|command = \"python3\"|command = \"/runtime/bin/python3\"\nvolumes = [\"$CHAT_RUNTIME:/runtime:ro\"]|" \
  /src/docs/examples/chat.nomad.hcl >chat.hcl
expect "the job becomes healthy" steppe job run -var image=nginx -var gpus=0 chat.hcl
expect "on three nodes" runs_on chat c1 c2 s1

for instance in $(query service/chat '.[] | "\(.Address):\(.Port)"'); do
  expect_text "$instance answers" Paris curl -sS -m 120 -d 'What is the capital of France?' "http://$instance/"
done
expect_text "all three have been asked" '^3$' query service/chat length
for alloc in $(live chat ID); do expect_text "on the processor" 'serving on cpu' steppe alloc logs "$alloc"; done

size=$(query job/chat '[.TaskGroups[0].Tasks[0].Artifacts[0].ModelPin.Files[].Size] | add')
received=$(</tmp/hub.bytes)
echo "The model has $size bytes, and $received came from the Hub."
expect "the model has come from the Hub" test "$received" -ge "$size"
expect "once" test "$received" -le $((size * 11 / 10))
end_test
