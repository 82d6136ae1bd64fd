# Projects for runner.sh: binds and volumes.

# mounting MOUNTS: one service, which `recreate` replaces.
mounting() {
  services <<YAML
  app: {<<: *box, restart: always, environment: {ROUND: x}, volumes: [$1]}
volumes: {named: {}}
YAML
  up
}
recreate() {
  edit 's/ROUND: /&x/'
  up
}

project_folder() {
  mkdir data
  echo seeded >data/first
  mounting ./data:/data
  at app 'echo written >/data/second'
  recreate
  see "after a replacement" at app 'cat /data/*'
  echo edited >data/first
  echo added >data/third
  up
  see "after the owner's edits" at app 'cat /data/*'
  see "the owner's folder" ls data
}
rebooted_folder() { see "after a reboot" at app 'cat /data/*'; }

project_deleted() {
  mkdir data
  touch data/{by-owner,by-service,kept}
  mounting ./data:/data
  at app 'rm /data/by-service'
  up
  see "a service deletes a file" at app 'ls /data'
  rm data/by-owner
  up
  see "the owner deletes one" at app 'ls /data'
}

project_missing() {
  mounting ./state:/etc/app
  at app 'echo written >/etc/app/first'
  mkdir -p state
  echo added >state/second
  recreate
  see "a folder that gains a local file" at app 'cat /etc/app/*'
}

project_file() {
  echo seeded >app.db
  mounting ./app.db:/app.db
  at app 'echo written >>/app.db'
  compose down
  up
  see "a bound file after down" at app 'cat /app.db'
}

project_owners() {
  mkdir -p data/empty
  touch data/{key,tool}
  ln -s key data/link
  chmod 600 data/key
  chmod 755 data/{tool,empty}
  chmod 750 data
  chown 33:44 data data/key
  mounting ./data:/data
  see "owners and modes" at app 'cd /data; stat -c "%n %u:%g %a" . empty key tool; readlink link'
}

project_nested() {
  mounting './site:/site, ./site/uploads:/uploads'
  at app 'echo picture >/uploads/one'
  see "a bind inside another" at app 'cat /site/uploads/one'
}

project_reader() {
  services <<'YAML'
  writer: {<<: *box, volumes: ["./html:/html"]}
  reader: {<<: *box, volumes: ["./html:/html:ro"]}
YAML
  up
  at writer 'echo page >/html/index'
  see "a read-only view of a written folder" at reader 'cat /html/index; touch /html/other || echo refused'
}

project_settings() {
  echo first >app.conf
  mounting ./app.conf:/etc/app.conf:ro
  echo second >app.conf
  up
  see "a read-only file after an edit" at app 'cat /etc/app.conf; touch /etc/app.conf || echo refused'
}

project_absolute() {
  mounting /srv/absolute/data:/data
  at app 'echo written >/data/file'
  compose down -v
  up
  see "an absolute folder after down -v" at app 'cat /data/file || echo gone'
}

project_named() {
  mounting 'named:/named, /anonymous, ./bound:/bound'
  at app 'touch /named/file /anonymous/file /bound/file'
  recreate
  see "after a replacement" at app 'echo /*/file'
  compose down
  up
  see "after down" at app 'echo /*/file'
  compose down -v
  up
  see "after down -v" at app 'echo /*/file'
}

project_filled() {
  mounting named:/etc
  see "a new volume gets the image's files" at app 'grep -c ^root: /etc/passwd'
}

project_secrets() {
  echo sesame >password
  services <<'YAML'
  app: {<<: *box, restart: always, secrets: [password], configs: [{source: motd, target: /etc/motd}]}
secrets: {password: {file: ./password}}
configs: {motd: {content: welcome}}
YAML
  up
  see "a secret and a config" at app 'cat /run/secrets/password /etc/motd'
}
rebooted_secrets() { see "after a reboot" at app 'cat /run/secrets/password /etc/motd'; }
