# Sessions on which agents talk to each other: bytes only, over any stream.
steppe_room(agent/rpc HOT ROOMS init/base init/io agent/lib/pace SYSTEM nghttp2 TEST_ROOMS agent/tls tests/sim)
