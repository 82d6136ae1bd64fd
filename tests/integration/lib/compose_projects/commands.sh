# Projects for runner.sh: the commands beside `up` and `down`.

project_exec() {
  services <<<'  app: *box'
  up
  see "its flags" compose exec -T -u 7 -w /tmp -e WORD='a b' app sh -c 'id -u; pwd; echo $WORD'
  see "its status" exit_status at app 'exit 7'
  tries=1 see "its input" at app 'tr a-z A-Z' <<<quiet
}

project_run() {
  services <<'YAML'
  web: *web
  tool: {<<: *box, volumes: ["data:/data"], environment: {A: file}, depends_on: [web]}
volumes: {data: {}}
YAML
  up
  tries=1 see "its output" compose run --rm -T -e B=flag tool sh -c 'echo $A $B; wget -qO- http://web/; touch /data/ran'
  see "its volume" at tool 'ls /data'
  tries=1 see "its status" exit_status compose run --rm -T --entrypoint sh tool -c 'exit 3'
}

project_stop() {
  services <<'YAML'
  app: &counting {<<: *box, command: "sh -c 'echo x >>/starts; sleep 9999'"}
  other: *counting
YAML
  up
  compose restart app
  see "starts after restart" at app 'cat /starts'
  compose stop app
  see "exec after stop" outcome at app true
  compose start app
  see "starts after start" at app 'cat /starts'
  see "starts of the other service" at other 'cat /starts'
}

project_copy() {
  services <<<'  app: *box'
  mkdir folder
  echo carried >folder/file
  up
  compose cp folder app:/tmp/there
  see "into a service" at app 'cat /tmp/there/file'
  compose cp app:/tmp/there/file back
  see "out of it" cat back
}

project_partial() {
  services <<'YAML'
  db: {<<: *box, environment: {V: first}}
  web: {<<: *box, environment: {V: first}, depends_on: [db]}
  other: {<<: *box, environment: {V: first}}
  debug: {<<: *box, profiles: [debug]}
YAML
  see "config" eval 'compose config --services | sort'
  up web
  see "up SERVICE starts its dependency" outcome at db true
  see "and no other" outcome at other true
  up
  edit s/first/second/
  up other
  see "up SERVICE updates it" at other 'echo $V'
  see "and leaves the rest" at web 'echo $V'
}
