# Sourced by tests/vm/run: the product's own image, from its disk under UEFI firmware to a job's line.
#
# The image is that of image/steppe.hcl over its own kernel, with a release's compression and size limits.
# The programs for arm64 are those of `tools/sdk/arm64 build`, which is called first; the builder and the command line are this machine's.
# shellcheck disable=SC2034,SC2154 # variables are shared with the script that sources this

# name | tags | mutant, under which it fails | what it shows
products='
stick|long|stick-unnamed|the product on a removable stick, in a machine whose own disk has another system of ours: its settings, its state, and a job runs
memory|long|memory-less|the product on a disk under UEFI firmware with 384 MiB of memory: ready, and a job runs in the task root
minimal|long|minimal-less|the same with drivers=minimal and 256 MiB
arm64|long|arm64-foreign|the product for arm64 on a disk under UEFI firmware, on a board of QEMU: ready, and a job runs in the task root
'

# Prints the path of the product's disk image for ARCHITECTURE [DRIVERS].
product_disk() {
  local programs=$build/bin
  [ "$1" = amd64 ] || programs=$repo/build/arm64/bin

  builder=$build/bin/steppe-image cached_image "$work/$1" "$repo/image/steppe.hcl" -var "arch=$1" -var "bin=$programs" \
    -var "drivers=${2:-full}" -disk 1GiB || die "the product's image for $1 cannot be built"
  printf '%s' "$work/$1"/*.raw
}

# The processor, firmware and board of VARIANT, one word a line. $2: its directory.
product_board() {
  case $1 in
    arm64*)
      # max: with what keeps jumps and returns in their place (BTI, PAC); QEMU's own signatures of addresses are the quick ones to emulate.
      printf '%s\n' -machine virt -accel tcg -cpu max,pauth-impdef=on -smp 2 -m 1024 -bios "$arm64/usr/share/qemu-efi-aarch64/QEMU_EFI.fd" ;;
    *)
      cp /usr/share/OVMF/OVMF_VARS_4M.fd "$2/vars"
      printf '%s\n' -machine q35 -smp 1 -m "$(case $1 in memory) echo 384 ;; minimal) echo 256 ;; *-less) echo 128 ;; *) echo 1024 ;; esac)" -device i6300esb \
        -drive if=pflash,format=raw,readonly=on,file=/usr/share/OVMF/OVMF_CODE_4M.fd -drive "if=pflash,format=raw,file=$2/vars" ;;
  esac
}

# The disks of VARIANT, and where its settings are.
product_disks() {
  case $1 in
    stick*)
      printf '%s\n' -device qemu-xhci -drive "if=none,id=stick,format=raw,file=$2/disk" -device "usb-storage,drive=stick,removable=on$([ "$1" = stick ] && echo ,bootindex=0)" \
        -drive "if=virtio,format=raw,file=$2/inside"
      # Started without a loader, the image does not know that it came from the stick.
      [ "$1" = stick ] || printf '%s\n' -kernel "$2/steppe.efi" ;;
    *) printf '%s\n' -fw_cfg "name=opt/steppe/config,file=$2/machine.hcl" -drive "if=virtio,format=raw,file=$2/disk" ;;
  esac
}

# Puts the settings on the stick, and others on the disk inside, which is the same one but for its name and its partitions' ids.
fill_stick() {
  local work=$1
  cp --sparse=always "$work/disk" "$work/inside"
  # Its table still ends where the image did, as sfdisk says at length.
  sfdisk --quiet --no-reread --no-tell-kernel --part-uuid "$work/inside" 1 "$(cat /proc/sys/kernel/random/uuid)" 2>/dev/null || die "the disk inside cannot have a partition id of its own"
  sed 's/vm-7/inside/' "$work/machine.hcl" | mcopy -i "$work/inside@@1M" - ::/steppe.hcl
  mcopy -i "$work/disk@@1M" "$work/machine.hcl" ::/steppe.hcl
  mcopy -n -i "$work/disk@@1M" '::/EFI/Linux/*.efi' "$work/steppe.efi"
}

# Boots WORK/disk. Its console is WORK/console, PORT of 127.0.0.1 leads to its API; sets guest.
boot_product() {
  local variant=$1 work=$2 port=$3 qemu=/src/tests/vm/qemu board
  printf 'version = 1\nidentity {\n  hostname = "vm-7"\n}\nagent {\n  bind_addr = "0.0.0.0"\n  server {\n    enabled          = true\n    bootstrap_expect = 1\n  }\n}\n' >"$work/machine.hcl"
  case $variant in arm64*) qemu=$arm64/usr/bin/qemu-system-aarch64 ;; esac
  case $variant in stick*) fill_stick "$work" ;; esac
  { product_board "$variant" "$work"; product_disks "$variant" "$work"; } >"$work/board"
  mapfile -t board <"$work/board"
  : >"$work/serial"
  "$qemu" "${board[@]}" -nodefaults -display none -no-reboot -serial "file:$work/serial" \
    -device virtio-rng-pci -netdev "user,id=net,hostfwd=tcp:127.0.0.1:$port-:4646" -device virtio-net-pci,netdev=net,romfile= \
    </dev/null >"$work/qemu.log" 2>&1 &
  guest=$!
}

# Until the console has PATTERN (0), the guest has ended or the deadline passed (1).
until_serial() {
  local work=$1 pattern=$2 i
  for i in $(seq $((deadline * 2))); do
    # Colours and cursor movements of the firmware stand between and before words.
    tr -d '\r' <"$work/serial" | sed 's/\x1b\[[0-9;=]*[A-Za-z]//g' >"$work/console"
    ! grep -aqE -- "$pattern" "$work/console" || return 0
    [ -d "/proc/$guest" ] || return 1
    sleep 0.5
  done
  return 1
}

# A job of the task root, with a word that was drawn now, until its line is there. Says what is wrong.
script_job() {
  local work=$1 port=$2 word alloc i line=
  word=$(od -An -N8 -tx8 /dev/urandom | tr -d ' ')
  machine_steppe() { timeout 60 env STEPPE_ADDR="http://127.0.0.1:$port" "$build/bin/steppe" "$@"; }
  for i in $(seq "$deadline"); do machine_steppe node status >"$work/out" 2>&1 && grep -q ready "$work/out" && break; sleep 1; done
  machine_steppe job run -detach -var "word=$word" "$repo/tests/vm/script.nomad.hcl" >"$work/out" 2>&1 || { printf 'the job was not accepted: %s\n' "$(cat "$work/out")"; return 0; }
  for _ in $(seq "$deadline"); do
    alloc=$(machine_steppe operator api /v1/job/script/allocations 2>/dev/null | jq -r '.[0].ID // empty' 2>/dev/null) || true
    [ -z "$alloc" ] || machine_steppe alloc logs "$alloc" >"$work/out" 2>/dev/null || true
    ! grep -q "^script $word on vm-7" "$work/out" || return 0
    sleep 1
  done
  printf 'the line of the job did not arrive: %s\n' "$(machine_steppe job status script 2>&1)"
}

# What a mutant has to show instead of getting ready.
product_fault() {
  case $1 in
    *-less) printf 'Error loading .EFI.Linux|X64 Exception|Out of [Rr]esources|Load [Ee]rror|Kernel panic|Out of memory' ;;
    stick-unnamed) printf '^steppe: storage: /state is on /dev/vda' ;;
    arm64-foreign) printf 'Reboot Into Firmware Interface' ;;  # the boot loader finds nothing that it could start
  esac
}

# What is wrong with a variant: the scenario has to be ready and to run a job, its mutant to show that it cannot start.
judge_product() {
  local variant=$1 work=$2 port=$3 fault
  case $variant in stick) until_serial "$work" '^steppe: storage: /state is on /dev/sda' || { printf 'state is not on the stick\n'; return 0; } ;; esac
  fault=$(product_fault "$variant")
  if [ -n "$fault" ]; then
    until_serial "$work" "$fault|^steppe: ready" || { printf 'it does not show its fault\n'; return 0; }
    ! grep -aq '^steppe: ready' "$work/console" || printf 'it is ready\n'
    return 0
  fi
  until_serial "$work" '^steppe: ready$|Out of resources' || true
  grep -aq '^steppe: ready$' "$work/console" || { printf 'no line "steppe: ready"\n'; return 0; }
  script_job "$work" "$port"
  until_serial "$work" . || true
  ! grep -aqE 'Out of memory|oom-kill|Kernel panic' "$work/console" || printf 'memory ran out, or the kernel panicked\n'
}

# The disk of VARIANT as WORK/disk.
take_disk() {
  local variant=$1 work=$2 architecture=amd64 drivers=full disk foreign
  case $variant in arm64*) architecture=arm64 ;; minimal*) drivers=minimal ;; esac
  disk=$(product_disk "$architecture" "$drivers") || return 1
  cp --sparse=always "$disk" "$work/disk"
  truncate -s 3G "$work/disk"
  [ "$variant" = arm64-foreign ] || return 0
  # In its slot lies the image for the other processor.
  foreign=$(product_disk amd64) || return 1
  mcopy -n -i "$foreign@@1M" '::/EFI/Linux/*.efi' "$work/foreign.efi"
  mcopy -o -i "$work/disk@@1M" "$work/foreign.efi" "::/EFI/Linux/$(mdir -b -i "$work/disk@@1M" ::/EFI/Linux | sed -n 's,.*/,,p')"
}

run_product() {
  local row=$1 name mutant variant work wrong port guest arm64='' started=$SECONDS deadline=$deadline
  name=$(field "$row" 1); mutant=$(field "$row" 3)
  if [ "$name" = arm64 ]; then
    "$repo/tools/sdk/arm64" build >"$build/arm64.log" 2>&1 || { printf 'FAIL %-15s %3d s  the programs for arm64 are not built:\n' "$name" $((SECONDS - started)); tail -n 40 "$build/arm64.log"; return 1; }
    arm64=$("$repo/tools/sdk/arm64" path)
    deadline=$((deadline * 4))  # each instruction of another processor is translated
  fi
  for variant in "$name" "$mutant"; do
    work=$(mktemp -d) port=$((21000 + RANDOM % 11000))
    take_disk "$variant" "$work" || { printf 'FAIL %-15s %3d s  %s: no disk image\n' "$name" $((SECONDS - started)) "$variant"; rm -rf "$work"; return 1; }
    boot_product "$variant" "$work" "$port"
    wrong=$(judge_product "$variant" "$work" "$port")
    kill "$guest" 2>/dev/null || true; wait "$guest" 2>/dev/null || true
    if [ -n "$wrong" ]; then
      printf 'FAIL %-15s %3d s  %s: %s; the console follows\n' "$name" $((SECONDS - started)) "$variant" "$wrong"
      tail -n 60 "$work/console"; tail -n 3 "$work/qemu.log"
      rm -rf "$work"
      return 1
    fi
    rm -rf "$work"
  done
  printf 'ok   %-15s %3d s  ready, and a job ran; its mutant %s was found\n' "$name" $((SECONDS - started)) "$mutant"
}
