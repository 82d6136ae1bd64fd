#!/usr/bin/env bash
# (long) A real rsyslog gets the lines of tasks, agents and the kernel by TCP and UDP, across restarts of both sides.
peer=/cache/stand-ins/rsyslog
[ $$ = 1 ] || /src/tools/stand_ins/debian.py $peer rsyslog || exit 1
. "$(dirname "$0")/../lib/data.sh"
libraries=$(echo $peer/usr/lib/*-linux-gnu)

cat >rsyslog.conf <<CONF
module(load="imtcp")
module(load="imudp")
input(type="imtcp" address="$gateway" port="514")
input(type="imudp" address="$gateway" port="514")
template(name="fields" type="string" string="%inputname%|%pri-text%|%hostname%|%app-name%|%structured-data%|%msg%\n")
action(type="omfile" file="$work/received" template="fields")
CONF
start_rsyslog() {
  LD_LIBRARY_PATH=$libraries $peer/usr/sbin/rsyslogd -n -M "$libraries/rsyslog" -f "$work/rsyslog.conf" -i NONE >>rsyslog.log 2>&1 &
  rsyslog=$!
}
# forward HOST SCHEME SOURCES
forward() { configure "$1" 'logs {' 'forward "central" {' "address = \"$2://$gateway\"" "sources = [$3]" '}' '}'; }
numbers_to() { grep 'job="counter"' received | cut -d'|' -f6 | cmp - <(seq "$1") && echo same; }

add_plain_hosts s1 c1 c2
forward s1 tcp '"agent", "kernel"'
forward c1 tcp '"agent", "tasks"'
forward c2 udp '"tasks"'
start_rsyslog
form_plain_cluster s1 c1 c2

until_text "a server's log" '^imtcp\|daemon.info\|s1\|steppe\|.*Steppe agent started' cat received
until_text "a client's log" '^imtcp\|daemon.info\|c1\|steppe\|.*Steppe agent started' cat received
if [ -n "$(dmesg 2>/dev/null | head -n 1)" ]; then
  until_text "the kernel's log" '^imtcp\|kern\.[a-z]+\|s1\|kernel\|' cat received
else
  echo "SKIPPED the kernel's log cannot be read here"
fi

batch_job odd c2 'printf "grüße\r<0>1 forged\0\n" >&2'
until_text "a line stays one message of text, by UDP" '^imudp\|daemon.err\|c2\|t\|.*job="odd".*\|grüße\\x0d<0>1 forged\\x00$' cat received

mkfifo input
batch_job counter c1 "exec cat 0<>$work/input"
until_text "a task runs" '^running$' job_states counter || exit
seq 10000 >input
until_text "10,000 lines arrive in order" '^same$' numbers_to 10000

seq 10001 20000 >input
stop_agent_on c1
seq 20001 30000 >input
start_agent_on c1
until_text "an agent's restart loses and repeats none" '^same$' numbers_to 30000

kill $rsyslog; wait $rsyslog
seq 30001 40000 >input
until_text "the agent reports the dead receiver" 'log receiver is unavailable' cat c1/agent.log
stop_agent_on c1 KILL
start_agent_on c1
start_rsyslog
until_text "nor does rsyslog's, with the agent killed meanwhile" '^same$' numbers_to 40000
end_test
