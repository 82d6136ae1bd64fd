# The catalogue as DNS, and the forwarding of all other names.
steppe_room(agent/catalog/dns HOT ROOMS agent/catalog agent/schema init/base init/io init/sys/kernel TEST_ROOMS tests/sim)
steppe_fuzz(fuzz_dns SOURCES dns_fuzz.cc ROOMS agent/catalog/dns)
