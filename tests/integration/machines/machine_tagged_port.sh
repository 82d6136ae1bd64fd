#!/usr/bin/env bash
# (long) A blank guest on a tagged LACP port, with a gateway outside its /32, is set up after one line on its console.
. /src/tests/integration/lib/site_images.sh
site_image raid-full -var version=0.1.0 -var drivers=full -var raid=true -disk 1GiB
. /src/tests/integration/lib/site_machines.sh

form_cluster s1
address[m1]=203.0.113.7
ip route add 203.0.113.7 dev lan
echo 1 >/proc/sys/net/ipv4/ip_forward
must ip tuntap add trunk mode tap
ip link set trunk master lan up
/src/tests/integration/programs/switch_ports.py trunk 10 7001 7002 &
disown

add_machine m1
cut_link m1 # Its first card leads nowhere.
cards=(-monitor "unix:$work/m1/monitor,server,nowait")
for number in 1 2; do
  cards+=(-netdev "socket,id=port$number,udp=127.0.0.1:700$number,localaddr=127.0.0.1:710$number"
    -device "e1000,netdev=port$number,mac=02:00:00:00:02:0$number,romfile=")
done

start_from_stick m1 raid-full "${cards[@]}"
reaches "the machine waits without an address" 'maintenance: no address yet' console m1
echo help >m1/keys
reaches "its console has the words" 'vlan ID.*bond NAME' console m1
echo 'address 192.0.2.5/24 bond none' >m1/keys
reaches "and lists its cards" 'There are:.* eth2' console m1

# The drivers load side by side, so each card may have any name.
echo "address 203.0.113.7/32 gateway $gateway bond eth0,eth1,eth2 mode lacp vlan 10" >m1/keys
reaches "one line makes the bond and the VLAN" 'https://203.0.113.7:4646 \(vlan10\)' console m1
reaches "the set-up page opens, and knows that network" '"VLAN":"10","BondMode":"lacp"' ask_setup m1 setup/network

install_machine m1 client
start_machine m1 "${cards[@]}"
joins m1
expect_text "the installed machine has kept it" 'vlan "vlan10"' steppe machine config get -node m1

ask_qemu m1 'set_link port2 off'
reaches "a card without a link is named" 'bond0,.* \(02:00:00:00:02:02, PCI slot [0-9:.]+\) has no link' steppe health
end_test
