#!/usr/bin/env bash
# (long) (host) A real rsyslog gets the lines of tasks, agents and the kernel by TCP and UDP, across restarts of both sides.
peers=rsyslogd
. "$(dirname "$0")/../lib/data_peers.sh"

cat >rsyslog.conf <<CONF
module(load="imtcp")
module(load="imudp")
input(type="imtcp" address="127.0.0.1" port="514")
input(type="imudp" address="127.0.0.1" port="514")
template(name="fields" type="string" string="%inputname%|%pri-text%|%hostname%|%app-name%|%structured-data%|%msg%\n")
action(type="omfile" file="$work/received" template="fields")
CONF
start_rsyslog() { rsyslogd -n -f "$work/rsyslog.conf" -i NONE >>rsyslog.log 2>&1 & pids[rsyslog]=$!; }
more_config() {
  local schemes=([1]=tcp tcp udp) sources=([1]='"agent", "kernel"' '"agent", "tasks"' '"tasks"')
  printf 'logs {\n forward "central" {\n address = "%s://127.0.0.1"\n sources = [%s]\n }\n}\n' "${schemes[$1]}" "${sources[$1]}"
}
numbers_to() { grep 'job="counter"' received | cut -d'|' -f6 | cmp - <(seq "$1") && echo same; }
start_rsyslog
start_cluster

until_text "a server's log" '^imtcp\|daemon.info\|server-1\|steppe\|.*Steppe agent started' cat received
until_text "a client's log" '^imtcp\|daemon.info\|client-2\|steppe\|.*Steppe agent started' cat received
if [ -n "$(dmesg 2>/dev/null | head -n 1)" ]; then
  until_text "the kernel's log" '^imtcp\|kern\.[a-z]+\|server-1\|kernel\|' cat received
else
  echo "SKIPPED the kernel's log cannot be read here"
fi

batch_job odd 3 'printf "grüße\r<0>1 forged\0\n" >&2'
until_text "a line stays one message of text, by UDP" '^imudp\|daemon.err\|client-3\|t\|.*job="odd".*\|grüße\\x0d<0>1 forged\\x00$' cat received

mkfifo input
batch_job counter 2 "exec cat 0<>$work/input"
until_text "a task runs" '^running$' job_states counter || exit
seq 10000 >input
until_text "10,000 lines arrive in order" '^same$' numbers_to 10000

seq 10001 20000 >input
end TERM client2
seq 20001 30000 >input
start client2
until_text "an agent's restart loses and repeats none" '^same$' numbers_to 30000

end TERM rsyslog
seq 30001 40000 >input
until_text "the agent reports the dead receiver" 'log receiver is unavailable' cat client2.log
end KILL client2
start client2
start_rsyslog
until_text "nor does rsyslog's, with the agent killed meanwhile" '^same$' numbers_to 40000
end_test
