#!/bin/bash
# `alloc port-forward` carries connections to an allocation's ports, and to no others.
. /src/tests/integration/lib/site.sh
. /src/tests/integration/lib/site_jobs.sh

form_cluster s1 c1
must steppe node eligibility -disable "$(node_id s1)"
submit echo docker "$(container 'httpd -p 81; exec nc -ll -p 80 -e cat')" '' 'network {
  mode = "bridge"
  port "echo" { to = 80 }
  port "closed" { to = 82 }
}'
await runs_on echo c1
alloc=$(alloc_of echo)
reader=$(token_with reader 'namespace "default" { policy = "read" }')
runner=$(token_with runner 'namespace "default" { capabilities = ["read-job", "alloc-exec"] }')
forward() { timeout 100 "$bin/steppe" alloc port-forward "$@"; }

# Each of four connections sends 2 MB, closes its sending half, and reads to the end.
echoes() {
  python3 -c 'import concurrent.futures, os, socket, threading
def once(_):
    data, peer = os.urandom(2_000_000), socket.create_connection(("127.0.0.1", 8080), 60)
    threading.Thread(target=lambda: (peer.sendall(data), peer.shutdown(socket.SHUT_WR))).start()
    return peer.makefile("rb").read() == data
assert all(concurrent.futures.ThreadPoolExecutor(4).map(once, range(4)))'
}

forward -token "$runner" "$alloc" 8080:echo >echo.log 2>&1 &
until_text "it names its address" 'Forwarding 127.0.0.1:8080' cat echo.log
await on c1 pgrep -f '^nc -ll'
expect "bytes arrive unchanged in both directions" echoes
expect "it reports no error" not grep Error echo.log

expect_text "it needs the right of exec" 'Permission denied' forward -token "$reader" "$alloc" echo
expect_text "a port that the job does not declare is refused" 'has no port "81"' forward "$alloc" 81
expect_text "an address is refused" 'Expected a port' forward "$alloc" "1:${address[c1]}:80"
expect_text "a local port in use is named" 'in use' forward "$alloc" 8080:80

forward "$alloc" 8082:closed >closed.log 2>&1 &
await grep Forwarding closed.log
curl -s -m 20 127.0.0.1:8082
until_text "a closed port is reported" refused cat closed.log

must steppe job stop -detach echo
until_text "the allocation ends" complete query "allocation/$alloc" .ClientStatus
expect_text "its ports are closed then" 'not running' forward "$alloc" echo
end_test
