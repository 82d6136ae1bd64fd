# Sourced in place of lib/site.sh: hosts that can also run dockerd and Docker Compose, from Debian's packages.
# shellcheck disable=SC2154 # lib/site.sh sets work and gateway
if [ $$ != 1 ] && [ "$(id -u)" = 0 ]; then
  /src/tools/stand_ins/debian.py /cache/stand-ins/docker docker.io docker-cli docker-compose iptables || exit 1
fi
. /src/tests/integration/lib/site.sh
use_cgroups
mount -t overlay overlay -o lowerdir=/cache/stand-ins/docker/usr:/usr /usr
mkdir "$work/path"
PATH=$PATH:$work/path
for name in ip{,6}tables{,-save,-restore}; do ln -s /usr/sbin/xtables-nft-multi "$work/path/$name"; done

# start_docker_on HOST: `docker` then talks to that host.
start_docker_on() {
  export DOCKER_HOST=unix://$work/$1/docker.sock
  on "$1" mount --make-rshared /
  on "$1" setsid -f dockerd --host "$DOCKER_HOST" --registry-mirror "http://$gateway:5000" \
    --insecure-registry "$gateway:5000" >>"$work/$1/agent.log" 2>&1 </dev/null
  await docker info
}
