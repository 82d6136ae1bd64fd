#!/bin/sh
# The page of each project. It keeps rows in PostgreSQL if PGHOST is set, and otherwise in SQLite.
sql() {
  if [ -n "$PGHOST" ]; then
    psql -qAtc "create table if not exists t (name text); $1"
  else
    sqlite3 -cmd '.timeout 10000' /data/app.db "pragma synchronous = extra; create table if not exists t (name text); $1"
  fi
}

answer() {
  case $1 in
    version) cat /version ;;
    secret) echo "$SECRET" ;;
    add) sql "insert into t values ('$2')" ;;
    rows) sql 'select name from t' ;;
    enqueue) echo letter >/queue/letter && sync /queue/letter /queue ;;
    *) return 1 ;;
  esac
}

body=$(answer "${QUERY_STRING%%=*}" "${QUERY_STRING#*=}" 2>/tmp/error) || { printf 'Status: 500 Error\r\n'; body=$(cat /tmp/error); }
printf 'Content-Type: text/plain\r\n\r\n%s\n' "$body"
