// Any packet: as an agent's command, as a name server's reply, and as a query to a table whose service is tagged and
// addressed by the same bytes.
#include "agent/services/catalog/dns/control.h"
#include "agent/services/catalog/dns/zone.h"
#include "init/base/assert.h"

using namespace steppe;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view packet(reinterpret_cast<const char*>(data), size);
  std::string_view commands = packet;
  while (dns::take_command(commands).ok()) STEPPE_ASSERT(commands.size() < size);
  for (const std::string& address : dns::addresses_in(packet))
    STEPPE_ASSERT(address.size() == 4 || address.size() == 16);

  const std::optional<dns::Query> query = dns::Query::parse(packet);
  if (!query) return 0;
  STEPPE_ASSERT(dns::Reply(*query, dns::Status::kRefused, 512).finish().size() <= size);

  const std::string rest(packet.substr(query->packet.size()));
  dns::Table table;
  for (const std::string& address : {rest, std::string("10.0.0.1"), std::string("fd00::1")})
    table.put(address, {{.name = "web", .address = address, .datacenter = rest, .tags = rest}});
  STEPPE_ASSERT(dns::answer_reverse(table, *query, 512).size() <= 512);
  if (!dns::is_in_zone(*query)) return 0;

  SeededRng rng(1);
  dns::OutsideHosts hosts;
  STEPPE_ASSERT(dns::answer({table, "127.0.0.1"}, *query, 512, rng, hosts).size() <= 512);
  return 0;
}
