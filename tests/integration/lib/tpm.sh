# An emulated TPM for guests. The script has unpacked Debian's swtpm into /cache/stand-ins/tpm.
swtpm() {
  local usr=/cache/stand-ins/tpm/usr
  LD_LIBRARY_PATH=$usr/lib/x86_64-linux-gnu:$usr/lib/x86_64-linux-gnu/swtpm $usr/bin/swtpm "$@"
}
until_tpm_ends() { for _ in $(seq 240); do [ -e "$1.pid" ] || break; sleep 0.5; done; }

# new_tpm DIRECTORY: with a SHA-256 bank only. Firmware hashes the image for each bank, which is slow in emulation.
new_tpm() {
  local session=00000009400000090000000000 banks=00000004000403000000000b03ffffff000c03000000000d03000000
  local allocate=8002000000370000012b4000000c$session$banks shutdown=80010000000c000001450000 command
  mkdir "$1"
  swtpm socket --tpm2 --daemon --tpmstate "dir=$1" --server "type=unixio,path=$1.socket" \
    --pid "file=$1.pid" --flags not-need-init,startup-clear
  for command in "$allocate" "$shutdown"; do
    python3 -c 'import socket, sys
tpm = socket.socket(socket.AF_UNIX)
tpm.connect(sys.argv[1])
tpm.sendall(bytes.fromhex(sys.argv[2]))
sys.exit(tpm.recv(4096)[6:10] != bytes(4))' "$1.socket" "$command" || bad "the TPM refuses $command"
  done
  kill "$(cat "$1.pid")"
  until_tpm_ends "$1"
}

# start_tpm DIRECTORY: starts the TPM whose state is there, and sets $tpm to QEMU's words for it. It ends with QEMU.
start_tpm() {
  [ -d "$1" ] || new_tpm "$1"
  until_tpm_ends "$1"
  swtpm socket --tpm2 --daemon --terminate --tpmstate "dir=$1" --pid "file=$1.pid" --ctrl "type=unixio,path=$1.control" ||
    { bad "swtpm starts"; exit 1; }

  # shellcheck disable=SC2034 # the script uses it
  tpm=(-chardev "socket,id=tpm,path=$1.control" -tpmdev "emulator,id=tpm,chardev=tpm" -device "tpm-tis,tpmdev=tpm")
}
