#!/usr/bin/env bash
# (long) A device that starts late stops failing. The browser releases a stopped version, and holds the confirmed one.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/releases.sh
. /src/tests/integration/lib/site_browser.sh
job_type=system reverts=false
form_cluster s1

# The job is a fleet on an ordinary node. Its check passes once log/ready exists.
run() {
  deadlines='healthy_deadline = "15s"' job_of "$1" | sed 's/^  type = .*/&\nmeta { steppe_verdict = "device" }/
    s/^    task "t" {/network {\nport "http" { to = 80 }\n}\nservice {\nprovider = "nomad"\nport = "http"\ncheck {\ntype = "http"\npath = "\/ready"\ninterval = "1s"\ntimeout = "1s"\n}\n}\n&/
    s/^        image .*/&\nports = ["http"]/' | must steppe job run -detach -
}
build() { publish "$1" "[ ! -e /log/broken-$1 ] || exit 3; httpd -h /log"; }
devices_are() { [ "$(devices)" = "$1" ]; }
is_stopped() { [ "$(query job/app/devices "any(.Stopped[]; .Version == $1)")" = true ]; }
for name in zero one two three; do build $name; done

run zero
await devices_are s1=0/failing
touch log/ready
until_text "a device that has missed its deadline stops failing" '^s1=0/current$' devices

# Trouble so recent would excuse the next versions.
must steppe job stop -purge app
run zero
await devices_are s1=0/current
await deployed

touch log/broken-one
run one
await is_stopped 1
rm log/broken-one
expect "a stopped version is tried again" in_browser devices.js retry

touch log/broken-two
run two
await is_stopped 2
run three
await devices_are s1=3/current
expect "an old stop is not shown, and a hold names its version" in_browser devices.js hold
end_test
