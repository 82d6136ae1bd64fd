#!/bin/sh
# The guestbook's page. psql quotes the entry in the query, and escapes the rows for HTML.
sql() { psql --no-psqlrc --quiet --tuples-only --set ON_ERROR_STOP=1 "$@"; }
unavailable() {
  printf 'Status: 503 Service Unavailable\r\nContent-Type: text/plain\r\n\r\nThe database has refused, or does not answer.\n'
  exit
}

if [ "$REQUEST_METHOD" = POST ]; then
  if [ "${CONTENT_LENGTH:-0}" -gt 4096 ]; then
    printf 'Status: 413 Content Too Large\r\nContent-Type: text/plain\r\n\r\nThe entry is too long.\n'
    exit
  fi
  form=$(head -c "${CONTENT_LENGTH:-0}")
  echo "insert into entries (entry) values (:'entry')" | sql --set "entry=$(busybox httpd -d "${form#entry=}")" || unavailable
  printf 'Status: 303 See Other\r\nLocation: /guestbook/\r\n\r\n'
  exit
fi

rows=$(sql --set "node=$NODE" <<'SQL'
set client_min_messages = warning;
create table if not exists entries (written timestamp(0) default now(), entry text);
\pset format html
\pset border 0
select format('PostgreSQL %s answers on %s. Entries: %s', split_part(version(), ' ', 2), :'node', count(*)) from entries;
select * from entries order by written desc limit 100;
SQL
) || unavailable

printf 'Content-Type: text/html; charset=utf-8\r\n\r\n'
cat <<HTML
<!doctype html>
<html lang="en">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>Guestbook</title>
<style>
  body { font: 16px/1.5 system-ui; max-width: 36rem; margin: 3rem auto; padding: 0 1rem }
  input, button { font: inherit; padding: .3rem .7rem }
  table { margin-top: 1rem }
  td:first-child { color: #666; padding-right: 1rem }
</style>
<h1>Guestbook</h1>
<form method="post"><input name="entry" aria-label="Entry" maxlength="200" required autofocus> <button>Sign</button></form>
$rows
HTML
