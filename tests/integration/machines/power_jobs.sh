#!/usr/bin/env bash
# The manual's jobs switch a machine: by IPMI against OpenIPMI's simulator, and by a socket's HTTP commands.
images='busybox ipmitool'
[ $$ = 1 ] || PYTHONDONTWRITEBYTECODE=1 /src/tools/stand_ins/debian.py /tmp/openipmi openipmi || exit 1
. /src/tests/integration/lib/site.sh
machine() { steppe machine "$@"; }
form_cluster s1 c1
for name in ipmi socket; do must steppe job run -detach /src/docs/examples/$name.nomad.hcl; done

expect_text "a job has to exist" 'has no job "pdu"' machine power set c1 -job pdu
expect_text "and to get the meta that it requires" 'requires the meta host' machine power set c1 -job socket
expect_text "but no other" 'takes no meta "port"' machine power set c1 -job socket -meta host=a -meta port=1

mkdir socket
touch socket/cm
python3 -um http.server -b "$gateway" -d socket 8080 2>socket.log >/dev/null &
disown
await curl -fs "http://$gateway:8080/cm"
must machine power set c1 -job socket -meta "host=$gateway:8080"
expect_text "the socket is switched on" '^The job has succeeded' machine poweron c1
expect_text "and cycled" '^The job has succeeded' machine powercycle c1
expect_text "by these commands" '^Power%20On Backlog%20Power%20Off%3BDelay%20100%3BPower%20On$' \
  sh -c "sed -n 's/.*cmnd=\([^ ]*\).*/\1/p' socket.log | xargs"

must machine power set c1 -job socket -meta "host=$gateway:8081"
expect_text "a job that fails says where to look" '^The job has failed: see `steppe job status' machine poweron c1

cat >chassis <<SH
#!/bin/sh
case "\$2 \$3" in
  'get power') echo "power:\$(tail -n 1 $work/powered)" ;;
  'set power') echo "\$4" >>$work/powered ;;
esac
SH
chmod +x chassis
echo 0 >powered
cat >lan.conf <<CONF
name "controller"
set_working_mc 0x20
startlan 1
  addr $gateway 623
  priv_limit admin
  allowed_auths_admin md5
  guid a123456789abcdefa123456789abcdef
endlan
chassis_control "$work/chassis 0x20"
user 2 true "admin" "open-sesame" admin 10 md5
CONF
printf 'mc_setbmc 0x20\nmc_add 0x20 0 no-device-sdrs 0x23 9 8 0x9f 0x1291 0xf02\nmc_enable 0x20\n' >commands
LD_LIBRARY_PATH=$(echo /tmp/openipmi/usr/lib/*-linux-gnu) /tmp/openipmi/usr/bin/ipmi_sim -n -c lan.conf -f commands -s "$work" \
  >ipmi.log 2>&1 &
disown

must steppe var put nomad/jobs/ipmi user=admin password=open-sesame
must machine power set c1 -job ipmi -meta "host=$gateway"
expect_text "IPMI switches it on" '^The job has succeeded' machine poweron c1
expect_text "and cycles it" '^The job has succeeded' machine powercycle c1
until_text "as the chassis has seen" '^0 1 0 1$' xargs -a powered

expect_text "no job has run on the machine that it switches" '^s1$' query allocations 'map(.NodeName) | unique | join(" ")'
end_test
