# Projects for runner.sh: names, ports and networks.
# shellcheck disable=SC2154 # lib/site.sh sets address and gateway

from_outside() { curl -s -m 3 "http://${address[s1]}:$1/" || echo unreachable; }

project_names() {
  services <<'YAML'
  web: {<<: *web, restart: always, networks: {default: {aliases: [front]}}}
  named: {<<: *web, container_name: custom, environment: {TEXT: custom}}
  app: {<<: *box, restart: always}
YAML
  up
  for name in web front names-web-1 custom; do see "$name" fetch app $name; done
  see "Docker's name server" at app 'nslookup -type=a web 127.0.0.11 | grep -c ^Name:'
  see "ping" outcome at app 'ping -c1 -W3 web'
}
rebooted_names() { see "after a reboot" fetch app web; }

project_replicas() {
  services <<'YAML'
  web: {<<: *web, deploy: {replicas: 2}}
  app: *box
YAML
  up
  see "addresses of a name" at app 'nslookup -type=a web. | grep -c ^Name:'
  see "the second by its name" fetch app replicas-web-2
  edit 's/replicas: 2/replicas: 1/'
  up
  see "after scaling down" at app 'nslookup -type=a web. | grep -c ^Name:'
}

project_published() {
  services <<'YAML'
  web: {<<: *web, restart: always, ports: ["8101:80"], environment: {TEXT: first}}
YAML
  up
  see "from outside" from_outside 8101
  see "from itself" fetch web "${address[s1]}:8101"
  edit s/first/second/
  up
  see "after an edit" from_outside 8101
}
rebooted_published() { see "after a reboot" from_outside 8101; }

project_loopback() {
  services <<'YAML'
  web: {<<: *web, ports: ["127.0.0.1:8102:80"]}
YAML
  up
  see "from the host" on s1 curl -s -m 3 http://127.0.0.1:8102/
  see "from outside" from_outside 8102
}

project_tiers() {
  services <<'YAML'
  proxy: {<<: *box, networks: [front]}
  api: {<<: *web, networks: [front, back]}
  db: {<<: *web, networks: [back]}
networks: {front: {}, back: {internal: true}}
YAML
  up
  see "within a network" fetch api db
  see "across networks" fetch proxy db
  see "the way out" fetch api "$gateway:5000/v2"
  see "the way out of an internal network" fetch db "$gateway:5000/v2"
}

project_sidecar() {
  services <<'YAML'
  web: *web
  side: {<<: *box, network_mode: "service:web"}
  alone: {<<: *box, network_mode: none}
YAML
  up
  see "another service's loopback" fetch side 127.0.0.1
  see "no network" fetch alone "$gateway:5000/v2"
}

project_joined() {
  services <<'YAML'
  shop: {<<: *web, networks: [edge]}
  private: *web
networks: {edge: {name: edge}}
YAML
  up
  mkdir joining
  cd joining || return
  services <<'YAML'
  proxy: {<<: *box, networks: [edge]}
networks: {edge: {external: true}}
YAML
  up
  see "another project's service" fetch proxy shop
  see "one that is not on the network" fetch proxy private
  compose down
  cd ..
}
