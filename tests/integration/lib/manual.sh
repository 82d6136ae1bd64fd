# Runs the examples of the manual on the hosts of lib/site.sh.
# shellcheck disable=SC2154 # lib/site.sh sets work and bin
. /src/tests/integration/lib/keepers.sh
. /src/tests/integration/lib/host_life.sh
mkdir blocks
python3 /src/tests/integration/programs/manual_blocks.py blocks /src/docs/*.md
ln -s /src/docs /src/docs/examples/* .

# The hosts have no /etc/steppe.d and no sudo. A reader repeats a request that came too early.
cat >reader.sh <<'SH'
set -eo pipefail
sudo() (unset "${!NOMAD_@}"; while [[ $1 == *=* ]]; do export "$1"; shift; done; "$@")
curl() { command curl -fsS -m 10 --retry 60 --retry-delay 1 --retry-all-errors "$@"; }
steppe() {
  case "$1 $2" in
    'cluster join' | 'cluster restore') set -- "$1" "$2" -config-dir "$HOME/config" -data-dir /var/lib/steppe "${@:3}" ;;
    'cluster leave' | 'cluster admin-token') set -- "$1" "$2" -config-dir "$HOME/config" "${@:3}" ;;
  esac
  command steppe "$@"
}
SH

# block PAGE TEXT: prints the first example of the page that has the text.
block() { cat "$(grep -lF -- "$2" "$work/blocks/$1".* | head -n 1)"; }

# example PAGE 'TEXT' PATTERN [OLD NEW]...: runs that block on $host, with the placeholders replaced. Each of its commands
# must succeed, and the output must match.
example() {
  local name="$1.md: $2" pattern=$3 commands
  commands=$(block "$1" "$2") || { bad "$name is not on the page"; return; }
  shift 3
  while [ $# -gt 0 ]; do commands=${commands//"$1"/"$2"}; shift 2; done

  if PATH=$bin:$PATH on "${host:-s1}" timeout 300 bash -c ". ./reader.sh; $commands" >example.out 2>&1 </dev/null &&
    { [ -z "$pattern" ] || grep -Eq -- "$pattern" example.out; }; then
    ok "$name"
  else
    bad "$name"
    tail -n 20 example.out
  fi
}

is_running() { [ -n "$(live "$1" ID)" ]; }
