#!/usr/bin/env bash
# An edge node learns its proxy's idle timeout and says what it costs, and follows the servers to a new public address.
. "$(dirname "$0")/../lib/mobile.sh"
agent_settings='cluster { mdns = false }'
form_cluster s1
proxy_timeout=8 start_carrier
add_host c1
plug_into_carrier
must on_router nft insert rule ip carrier pass oifname wan tcp dport != 3128 reject with tcp reset
with_proxy enroll c1 join "$(steppe cluster token create -edge -server 10.96.0.1:443)"
await node_is c1 ready

# Nobody asks the node meanwhile, which would keep its connection busy.
is_costly() { [ "$(query conditions 'any(.Conditions[]; .Kind == "link-costly")')" = true ]; }
await is_costly
expect_text "a condition has the cost" 'pings every [5-7]s, which costs about [2-4]\.[0-9] MB a day' query conditions '.Conditions[].Cause'
tunnels=$(grep -c 'Request.*CONNECT' proxy.log)
sleep 18
expect_text "the pings keep the connection" "^$tunnels$" grep -c 'Request.*CONNECT' proxy.log
expect_text "the API has their interval" '^[5-7]000000000$' link_of c1 .IdlePingInterval

expect_text "a URL is no address" 'without https://' steppe cluster address add https://10.96.0.99
must ip addr add 10.96.0.99/24 dev lan
python3 - <<'PY' >forwarder.log 2>&1 &
import asyncio, contextlib
async def pipe(reader, writer):
    with contextlib.closing(writer):
        while data := await reader.read(65536):
            writer.write(data)
async def forward(reader, writer):
    far_reader, far_writer = await asyncio.open_connection("10.96.0.1", 4646)
    await asyncio.gather(pipe(reader, far_writer), pipe(far_reader, writer))
async def main():
    await (await asyncio.start_server(forward, "10.96.0.99", 443)).serve_forever()
asyncio.run(main())
PY
disown
must steppe operator snapshot save before.snap
expect_text "one command adds an address" 'learn this address now' steppe cluster address add 10.96.0.99:443
must steppe operator snapshot restore before.snap
until_text "it is listed, also after a restore" '^10.96.0.99:443$' steppe cluster address list
expect_text "also as JSON" '^\["10.96.0.99:443"\]$' eval 'steppe cluster address list -json | jq -c .'
until_text "the device stores it" 10.96.0.99:443 on c1 sh -c 'cat $(find /var/lib/steppe -name enrollment.json)'
stop_agent_on c1
must on s1 nft delete table ip web
with_proxy start_agent_on c1
until_text "and connects by it when the old one is gone" '^10.96.0.99:443$' link_of c1 .Address

expect_text "an unknown address cannot be removed" 'is not in' steppe cluster address remove other.example
must steppe cluster address remove 10.96.0.99:443
expect_text "a known one can" '^No public addresses' steppe cluster address list
end_test
