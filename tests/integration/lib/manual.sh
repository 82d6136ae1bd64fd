# Runs the examples of the manual on the hosts of lib/site.sh, or after lib/on_debian.sh on those of lib/site_debian.sh.
# shellcheck disable=SC2154 # lib/site.sh sets work and bin
. /src/tests/integration/lib/keepers.sh
. /src/tests/integration/lib/host_life.sh
python3 /src/tests/integration/programs/manual_blocks.py blocks /src
ln -s /src/docs /src/docs/examples/* .

# The hosts have no /etc/steppe.d and no sudo. A reader repeats a request that came too early.
cat >reader.sh <<'SH'
set -eo pipefail
sudo() (unset "${!NOMAD_@}"; while [[ $1 == *=* ]]; do export "$1"; shift; done; "$@")
curl() { command curl -fsS -m 10 --retry 60 --retry-delay 1 --retry-all-errors "$@"; }
steppe() {
  case "$1 $2" in
    'cluster init' | 'cluster join' | 'cluster restore')
      set -- "$1" "$2" -config-dir "$HOME/config" -data-dir /var/lib/steppe "${@:3}" ;;
    'cluster leave' | 'cluster admin-token') set -- "$1" "$2" -config-dir "$HOME/config" "${@:3}" ;;
  esac
  command steppe "$@"
}
SH

# as_reader HOST COMMANDS
as_reader() { PATH=$bin:$PATH on "$1" timeout 300 bash -c ". ./reader.sh; $2"; }
# reader_installs HOST PACKAGE...: for a program that a page asks for. The build root has them.
reader_installs() { :; }
# Replacements for an example that changes the agent of s1.
# shellcheck disable=SC2034 # scripts use it
service_of_s1=(/etc/steppe.d "$work/s1/config" 'sudo systemctl' :)

[ -z "${DEBIAN_ROOT:-}" ] || . /src/tests/integration/lib/site_debian.sh

# block PAGE TEXT: prints the first example of the page that has the text.
block_file() { grep -lF -- "$2" "$work/blocks/$1".* | head -n 1; }
block() { cat "$(block_file "$@")"; }

# example PAGE 'TEXT' PATTERN [OLD NEW]...: runs that block on $host, with the placeholders replaced. Each of its commands
# must succeed, and the output must match the pattern and have the lines that the page shows. A block that only reads
# can be given several $tries. It runs in $folder.
example() {
  local name="$1: $2" pattern=$3 file commands shown
  file=$(block_file "$1" "$2") || { bad "$name is not on the page"; return; }
  commands=$(<"$file") shown=$(<"$work/blocks/shown/${file##*/}")
  shift 3
  while [ $# -gt 0 ]; do
    commands=${commands//"$1"/"$2"} shown=${shown//"$1"/"$2"}
    shift 2
  done

  for _ in $(seq "${tries:-1}"); do
    : >example.missing
    if as_reader "${host:-s1}" "cd ${folder:-.}; $commands" >example.out 2>&1 </dev/null &&
      { [ -z "$pattern" ] || grep -Eq -- "$pattern" example.out; } &&
      python3 /src/tests/integration/programs/manual_output.py /dev/stdin example.out <<<"$shown" 2>example.missing; then
      ok "$name"
      return
    fi
    sleep 1
  done
  bad "$name"
  tail -qn 20 example.missing example.out
}

is_running() { [ -n "$(live "$1" ID)" ]; }
