# Extends lib/site.sh, which it sources, by a carrier's network for host c1. Its router does NAT, and lets the device reach
# nothing but Debian's tinyproxy on the gateway. That wants a password, and tunnels only to port 443, which leads to s1's API.
# shellcheck disable=SC2154 # lib/site.sh sets work and gateway
if [ $$ != 1 ] && [ "$(id -u)" = 0 ]; then
  PROXY_PACKAGE=$(cd /src/tools/stand_ins &&
    python3 -Bc 'import debian; print(*debian.download(["tinyproxy-bin"]), sep="\n")' | grep /tinyproxy-bin) || exit 1
  export PROXY_PACKAGE
fi
. /src/tests/integration/lib/site.sh
proxy_url=http://device:secret@$gateway:3128

on_router() { nsenter --net=/run/netns/router "$@"; }

start_carrier() {
  must dpkg-deb -x "$PROXY_PACKAGE" tinyproxy
  printf '%s\n' 'Port 3128' "Listen $gateway" "Timeout ${proxy_timeout:-600}" 'BasicAuth device secret' 'ConnectPort 443' >proxy.conf
  tinyproxy/usr/bin/tinyproxy -d -c proxy.conf >proxy.log 2>&1 &
  disown
  must on s1 nft 'add table ip web; add chain ip web in { type nat hook prerouting priority -101; }
    add rule ip web in tcp dport 443 redirect to 4646'

  must ip netns add router
  must ip link add to-router master lan up type veth peer name wan netns router
  must on_router sh -ec 'ip addr add 10.96.0.200/24 dev wan; ip link set wan up; sysctl -qw net.ipv4.ip_forward=1'
  must on_router nft 'add table ip carrier
    add chain ip carrier out { type nat hook postrouting priority 100; }
    add rule ip carrier out oifname wan masquerade
    add chain ip carrier pass { type filter hook forward priority 0; }
    add rule ip carrier pass oifname wan th dport != 3128 drop'
}

# Moves c1 behind the router. Each boot needs that again.
plug_into_carrier() {
  must ip link set to-c1 netns router
  must on_router sh -ec 'ip addr add 192.168.8.1/24 dev to-c1; ip link set to-c1 up'
  must on c1 sh -ec 'ip -4 addr flush dev eth0; ip addr add 192.168.8.2/24 dev eth0; ip route add default via 192.168.8.1'
}

# obstruct KIND: puts an obstacle on each direct way of c1, in place of the router's filter. The proxy stays open, and
# `proxy_timeout=SECONDS start_carrier` makes that the obstacle.
#   resets   a firewall that completes the TCP handshake, and resets the connection at its first data
#   silent   one that drops all data after the handshake, so that a server or a registry's mirror never answers
#   portal   a captive portal, which answers each request over TLS with its own page and certificate
obstruct() {
  local direct='tcp dport != 3128' data='tcp flags & psh == psh'
  must on_router nft 'flush chain ip carrier pass
    add chain ip carrier in { type nat hook prerouting priority -100; }; flush chain ip carrier in'

  case $1 in
    resets) must on_router nft "add rule ip carrier pass oifname wan $direct $data reject with tcp reset" ;;
    silent) must on_router nft "add rule ip carrier pass oifname wan $direct $data drop" ;;
    portal)
      [ -e portal.pem ] || start_portal
      must on_router nft "add rule ip carrier in iifname to-c1 $direct redirect to 8443" ;;
    *) bad "no such obstacle: $1" ;;
  esac
}

start_portal() {
  must openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=portal -keyout portal.key -out portal.pem
  on_router openssl s_server -accept 8443 -cert portal.pem -key portal.key -www >portal.log 2>&1 </dev/null &
  disown
  await grep -q ACCEPT portal.log
}

with_proxy() { HTTPS_PROXY=$proxy_url HTTP_PROXY=$proxy_url "$@"; }
# web_token ROLE: a join token that names only port 443.
web_token() { steppe cluster token create -role "$1" -server 10.96.0.1:443 2>/dev/null | grep -oE '[^ "]{60,}' | head -n 1; }
