# Says which scripts or guests a stage of tools/test runs.

# scripts_of quick|long|machines|soak [FOLDER,...]
scripts_of() {
  local script summary length
  for script in tests/integration/*/*.sh; do
    [ -x "$script" ] || continue
    [[ -z ${2:-} || $script =~ ^tests/integration/(${2//,/|})/ ]] || continue

    { read -r; read -r summary; } <"$script"
    case $summary in
      *'(soak)'*) length=soak ;;
      *'(machines)'*) length=machines ;;
      *'(long)'*) length=long ;;
      *) length=quick ;;
    esac
    [ $length != "$1" ] || echo "$script"
  done
}

long_guests() { tools/sdk/sdk run tests/vm/run --list | awk '$2 == "long" {print $1}'; }

# named GLOB,...: passes on the lines that match, apart from their folder and ".sh".
named() {
  local line name
  while read -r line; do
    name=${line##*/}
    [[ ${name%.sh} != @(${1//,/|}) ]] || echo "$line"
  done
}

# members_of STAGE[@K/N]: its scripts or guests. Any other stage is its own only member.
members_of() {
  local name=${1%@*} share=1/1
  [[ $1 != *@* ]] || share=${1#*@}
  case $name in
    integration) scripts_of quick ;;
    integration-long | integration-soak) scripts_of "${name#*-}" ;;
    long:*) scripts_of long "${name#*:}" ;;
    machines) scripts_of machines ;;
    scripts:*) { scripts_of machines; scripts_of long; } | named "${name#*:}" ;;
    vm-all) long_guests ;;
    vm:*) long_guests | named "${name#*:}" ;;
    *) echo "$name" ;;
  esac | sed -n "${share/\//\~}p"
}
