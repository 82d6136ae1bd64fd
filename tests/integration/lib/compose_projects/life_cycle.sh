# Projects for runner.sh: starts, ends and restarts.

# ending STATUS [KEYS]: a service notes each start, and exits with that status on its first three.
ending() {
  services <<YAML
  probe: {<<: *box, volumes: ["log:/log"]}
  job:
    <<: *box
    command: sh -c 'echo run >>/log/runs; [ \$\$(wc -l </log/runs) -gt 3 ] && exec sleep 9999; exit $1'
    volumes: ["log:/log"]
    depends_on: [probe]
    ${2:-}
volumes: {log: {}}
YAML
  up
  linger
  see "its runs" at probe 'wc -l </log/runs'
}

project_seed() {
  ending 0
  up
  see "its runs after a second up" at probe 'wc -l </log/runs'
}
project_always() { ending 0 'restart: always'; }
project_succeeds() { ending 0 'restart: on-failure'; }
project_retries() { ending 1 'restart: on-failure:2'; }
project_never() { ending 1 'restart: "no"'; }
project_unsaid() { ending 1; }

project_layer() {
  services <<'YAML'
  app: {<<: *box, restart: always, tmpfs: [/fast], command: "sh -c 'echo x | tee -a /starts /fast/starts; sync /starts /; sleep 9999'"}
YAML
  up
  see "the first start" at app 'cat /starts'
  crash app
  see "the layer after a crash" at app 'cat /starts'
  see "the tmpfs after a crash" at app 'cat /fast/starts'
  edit 's/echo x/echo y/'
  up
  see "the layer after an edit" at app 'cat /starts'
}
rebooted_layer() { see "the layer after a reboot" at app 'cat /starts'; }

project_untouched() {
  services <<'YAML'
  one: {<<: *box, environment: {V: first}}
  two: *box
YAML
  up
  for service in one two; do at $service 'touch /mark'; done
  up
  see "a second up keeps a service" at one 'ls /mark'
  edit s/first/second/
  up
  see "an edit replaces its service" at one 'echo $V; ls /mark'
  see "and no other" at two 'ls /mark'
  edit '/two:/d'
  up
  see "a removed service's name" outcome at one 'timeout 3 ping -c1 two'
}

project_order() {
  services <<'YAML'
  db: &noting
    <<: *box
    command: sh -c 'trap "sleep $$PAUSE; echo $$NAME >>/log/stops; exit" TERM; sleep 9999 & wait'
    environment: {NAME: db, PAUSE: 0}
    volumes: ["log:/log"]
  api: {<<: *noting, environment: {NAME: api, PAUSE: 1}, depends_on: [db]}
  web: {<<: *noting, environment: {NAME: web, PAUSE: 3}, depends_on: [api]}
volumes: {log: {}}
YAML
  up
  see "it runs" at web 'echo $NAME'
  compose down
  up
  see "the order of stops" at db 'cat /log/stops'
}

project_grace() {
  services <<'YAML'
  patient: &slow
    <<: *box
    command: sh -c 'trap "echo told >>/log/$$NAME; sleep 12; echo done >>/log/$$NAME; exit" USR1; sleep 9999 & wait'
    environment: {NAME: patient}
    volumes: ["log:/log"]
    stop_signal: SIGUSR1
    stop_grace_period: 1m
  hasty: {<<: *slow, environment: {NAME: hasty}, stop_grace_period: 3s}
volumes: {log: {}}
YAML
  up
  see "it runs" at hasty 'echo $NAME'
  compose down
  edit 's/sleep 12/true/'
  up
  see "a long grace period" at patient 'cat /log/patient'
  see "a short one" at patient 'cat /log/hasty'
}

project_started() {
  services <<'YAML'
  db: {<<: *box, volumes: ["log:/log"], healthcheck: {test: "test -e /log/web", interval: 1s, retries: 99}}
  web: {<<: *box, volumes: ["log:/log"], command: "sh -c 'touch /log/web; sleep 9999'", depends_on: [db]}
volumes: {log: {}}
YAML
  up
  see "a plain dependency need not be healthy" at db 'ls /log'
}

project_conditions() {
  services <<'YAML'
  db:
    <<: *box
    volumes: &log ["log:/log"]
    command: sh -c 'sleep 2; echo db >>/log/order; sleep 9999'
    healthcheck: {test: "test -e /log/order", interval: 1s, retries: 99}
  migrate:
    <<: *box
    volumes: *log
    command: sh -c 'sleep 1; echo migrate >>/log/order'
    depends_on: {db: {condition: service_healthy}}
  web:
    <<: *box
    volumes: *log
    command: sh -c 'echo web >>/log/order; sleep 9999'
    depends_on: {migrate: {condition: service_completed_successfully}}
volumes: {log: {}}
YAML
  up
  see "the order of starts" at web 'cat /log/order'
}

project_process() {
  printf 'FROM_DOT=dot\nQUOTED="a b"\n' >.env
  printf 'FROM_FILE=file\nBOTH=file\n' >more.env
  services <<'YAML'
  app:
    <<: *box
    user: "1234:5678"
    working_dir: /tmp
    hostname: kiosk
    read_only: true
    env_file: more.env
    environment: {BOTH: key, DOT: "${FROM_DOT}-${QUOTED}-${UNSET:-default}"}
YAML
  up
  see "its user, folder and name" at app 'id -u; id -g; pwd; hostname'
  see "its environment" at app 'echo $FROM_FILE $BOTH $DOT ${FROM_DOT:-unset}'
  see "a write to its root" outcome at app 'touch /tmp/file'
}

project_boot() {
  services <<'YAML'
  always: {<<: *box, restart: always}
  unsaid: *box
  stopped: {<<: *box, restart: unless-stopped}
YAML
  up
  compose stop stopped
}
rebooted_boot() {
  see "with restart: always" outcome at always true
  see "without restart" outcome at unsaid true
  see "a stopped service" outcome at stopped true
}
