#!/usr/bin/env bash
# (long) The ingress serves all that its limits allow at once, refuses one more, and says so if its file cannot be written.
. "$(dirname "$0")/../lib/relayed_site.sh"
form_cluster s1
start_ingress s1
hash=$(/tmp/acme/usr/bin/caddy hash-password --plaintext sesame)
STEPPE_TEST_TRIES=1500

# site JOB COUNT TAG...: the tags are those of its service, which has COUNT instances.
site() {
  memory=10 job_file "$1" raw_exec "$(shell 'echo served >local/index.html; exec busybox httpd -f -p $NOMAD_PORT_http -h local')" '' \
    "count = $2
    network {
      port \"http\" {}
    }
    service {
      name = \"$1\"
      port = \"http\"
      canary_tags = [${canary_tags:-}]
      tags = $(jq -cn '$ARGS.positional' --args "${@:3}")
    }"
  sed -i 's/size = 110/size = 25/; s/memory = 10 }/memory = 10\ncpu = 10 }/; s/resources { /logs {\nmax_files = 1\nmax_file_size = 1\n}\nresources {\n/; s/cpu = 10 }/cpu = 10\n}/' "$1.hcl"
  must steppe job run -detach "$1.hcl"
}
# with_logins JOB NAMES USERS: so many names, each with a login of so many users.
with_logins() {
  local tags=(traefik.enable=true "traefik.http.middlewares.m.basicauth.users=$(seq -s , -f "user-%g:$hash" "$3")") number
  for number in $(seq "$2"); do
    tags+=("traefik.http.routers.r$number.rule=Host(\`n$number.$1.internal\`)" "traefik.http.routers.r$number.middlewares=m")
  done
  site "$1" 1 "${tags[@]}"
}
count_of() { query ingress "[.Jobs[].Routes[] | select(.State == \"$1\")] | length"; }
problem_of() { query "ingress?job_id=$1" '.Jobs[].Routes[] | .State + ": " + .Refusal'; }
forget() { must steppe job stop -purge -detach "$1"; }

canary_tags='"canary"' site many 65 steppe.https=many.internal
listed() { steppe alloc exec -namespace steppe -i=false -t=false -job ingress grep -m 1 reverse_proxy /secrets/Caddyfile | grep -o ':[0-9]*' | wc -l; }
until_text "64 of 65 instances are listed" '^64$' listed
until_text "and serve" '^served +200' ask many.internal
forget many

tag=steppe.https=long.internal
site long 1 "$tag$(printf '%*s' $((16384 - ${#tag})) '')"
site longer 1 "$tag$(printf '%*s' $((16385 - ${#tag})) '')"
with_logins crowd 1 21
with_logins wide 101 1
until_text "16 KiB of tags are read" '^served +200' ask long.internal
until_text "one byte more is refused" 'refused: .*16 KiB' problem_of longer
until_text "so are 21 users" 'refused: .*1 to 20 users' problem_of crowd
until_text "and 101 routes of a job" 'refused: a job can have 100 routes' problem_of wide
for job in long longer crowd wide; do forget $job; done

# 2,000 routes with logins, so many of them with 20 users that little is left of the bytes.
for number in $(seq 20); do with_logins "shop$number" 100 $((number <= 12 ? 20 : 1)); done
until_text "2,000 routes are served" '^2000$' count_of served
until_text "with 20 users" '^served +200' ask n100.shop12.internal -u user-20:sesame
until_text "and with one" '^served +200' ask n100.shop20.internal -u user-1:sesame
site late 1 steppe.https=late.internal
until_text "one more is refused" 'refused: .*all jobs together 2000' problem_of late
forget late

with_logins shop13 100 20
until_text "so is a change that needs too many bytes" 'refused: .*3 MiB' problem_of shop13
expect_text "which displaces no other job" '^1900$' count_of served
with_logins shop13 99 1
site late 1 steppe.https=late.internal
until_text "at the limit, a change takes effect" '^served +200' ask late.internal

caddy_kib() { on s1 sh -c 'grep VmHWM /proc/$(pgrep -of "caddy run")/status' | grep -o '[0-9]*'; }
allowed=$(query 'job/ingress?namespace=steppe' '.TaskGroups[0].Tasks[0].Config.memory_hard_limit')
echo "Caddy has taken $(($(caddy_kib) / 1024)) MiB of $allowed"
expect "Caddy leaves a quarter of its memory for the process that reloads it" test "$(caddy_kib)" -lt $((allowed * 768))

# A job of an earlier release has 1 MiB for the file and its successor.
for number in $(seq 2 20); do forget "shop$number"; done
until_text "routes are removed" '^101$' count_of served
steppe ingress enable -print | sed '/secrets *= /d' >small.nomad.hcl
must steppe job run small.nomad.hcl
for number in 2 3 4 5; do with_logins "shop$number" 100 20; done
until_text "a file that cannot be written is named" 'cannot write the Caddyfile: .*No space left.*ingress enable' \
  query 'conditions?namespace=steppe&job_id=ingress' '.Conditions[] | .Cause + " " + .NextStep'
must steppe ingress enable -replace
until_text "and the job that ships has room" '^501$' count_of served
end_test
