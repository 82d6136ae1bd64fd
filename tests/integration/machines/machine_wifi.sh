#!/usr/bin/env bash
# (long) A machine whose only link is a simulated radio joins by WPA2 and WPA3, and names a wrong passphrase without showing it.
# The access point is hostapd on a second radio of the same guest, in a network namespace of its own.
tools=/cache/stand-ins/wifi
/src/tools/stand_ins/debian.py $tools hostapd iw || exit 1
. "$(dirname "$0")/../lib/image_guest.sh"
. "$(dirname "$0")/../lib/product.sh"

cat >"$work/steppe.hcl" <<'HCL'
version = 1
network {
  wifi_country = "DE"
  wifi "the lab" { passphrase = "open \"#sesame" }
}
agent { bind_addr = "0.0.0.0" }
HCL

cat >"$work/lab" <<'SH'
exec >/dev/console 2>&1
lab=/run/steppe/extensions/lab/opt
export LD_LIBRARY_PATH=/run/steppe/extensions/wifi/usr/lib/x86_64-linux-gnu
b() { $lab/busybox "$@"; }
b mkdir /run/steppe/lab || exit
cd /run/steppe/lab
$(b cat /proc/sys/kernel/modprobe) -q -- mac80211_hwsim
$lab/busybox unshare -n $lab/busybox sleep 99999 &
space=$!
b sleep 2; until $lab/iw phy phy1 set netns $space; do b sleep 1; done
there="$lab/busybox nsenter -t $space -n"
$there $lab/busybox ip addr add 10.7.0.1/24 dev wlan1
echo "interface wlan1
start 10.7.0.9
end 10.7.0.9
lease_file /run/steppe/lab/leases" >udhcpd.conf
offer() {
  [ -z "$hostapd" ] || { kill $hostapd; wait $hostapd; }
  b printf 'interface=wlan1\nssid=the lab\nhw_mode=g\nchannel=1\nwpa=2\nrsn_pairwise=CCMP\nwpa_key_mgmt=%s\nieee80211w=%s\nwpa_passphrase=%s\n' "$@" >hostapd.conf
  $there $lab/hostapd hostapd.conf >hostapd.log &
  hostapd=$!
  b sleep 3
}
reach() { until $there $lab/busybox timeout 20 $lab/busybox wget -qO- http://10.7.0.9:4646/v1/nodes 2>/dev/null | b grep -q '"Status":"ready"'; do b sleep 2; done; echo "lab: reached by $1"; }
logs() { /usr/bin/steppe.real machine logs -n 5000; }
offer WPA-PSK 0 'open "#sesame'
$there $lab/busybox udhcpd -f udhcpd.conf >/dev/null 2>&1 &
reach WPA2
offer SAE 2 'open "#sesame'
reach WPA3
offer WPA-PSK 0 'another one'
until logs | b grep -q 'is wrong'; do b sleep 5; done
offer SAE 2 'another one'
until logs | b grep -q 'may be wrong'; do b sleep 5; done
/usr/bin/steppe.real machine report >/dev/null
logs | b cat - steppe-report.txt >all
echo "lab: the passphrase is in $(b grep -c sesame all) of $(b wc -l <all) lines"
SH
# It starts the script beside the agent.
clang-19 -x c -O1 -o "$work/steppe" - <<'C' || exit 1
#include <string.h>
#include <unistd.h>
int main(int argc, char** argv) {
  if (argc > 1 && strcmp(argv[1], "agent") == 0 && fork() == 0)
    return execle("/run/steppe/extensions/lab/opt/busybox", "sh", "/run/steppe/extensions/lab/opt/lab", (char*)0, (char*[]){0});
  return execv("/usr/bin/steppe.real", argv);
}
C
program() { printf '  file "%s" {\n    source = "%s"\n    mode   = "0755"\n  }\n' "$1" "$2"; }
{
  sed 's|file "/usr/bin/steppe"|file "/usr/bin/steppe.real"|' /src/image/steppe.hcl |
    sed '/^kernel {/a without_firmware "the lab runs beside the extension wifi" { files = ["regulatory.db*"] }' |
    sed "/^root {/r "<(program /usr/bin/steppe "$work/steppe")
  printf 'extension "lab" {\n  modules = ["mac80211_hwsim"]\n'
  for file in /bin/busybox $tools/usr/sbin/{hostapd,iw} "$work/lab"; do program "/opt/${file##*/}" "$file"; done
  echo '}'
} >"$work/wifi.hcl"
cp /src/image/steppe.lock "$work/wifi.lock"
product wifi "$work/wifi.hcl" -var wifi=realtek -var drivers=minimal -disk 1GiB
default=$images/wifi/steppe-0.1.0-amd64
new_disk "$work/disk" "$work/steppe.hcl"
guest "$console" -machine q35 -drive "if=none,id=disk,format=raw,file=$work/disk" -device virtio-blk-pci,drive=disk,bootindex=0
until_line "the machine joins" "$console" 'wifi: joined "the lab"' || exit
until_line "its API answers through WPA2" "$console" 'lab: reached by WPA2' || exit
until_line "and through WPA3" "$console" 'lab: reached by WPA3' || exit
until_line "a wrong passphrase is named" "$console" 'wifi: the passphrase for "the lab" is wrong' || exit
until_line "under WPA3, too" "$console" 'wifi: "the lab" refuses this machine: the passphrase may be wrong' || exit
until_line "neither its logs nor its report have it" "$console" 'lab: the passphrase is in 0 of [0-9]{3,} lines'
if grep -aq sesame "$console"; then bad "the console has the passphrase"; else ok "nor has its console"; fi
end_test
