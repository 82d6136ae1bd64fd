// Any packet, as a query to a catalogue whose service is named, tagged and addressed by the same bytes.
#include "agent/catalog/dns/zone.h"
#include "init/base/assert.h"
#include "init/base/text.h"

using namespace steppe;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view packet(reinterpret_cast<const char*>(data), size);
  const std::optional<dns::Query> query = dns::Query::parse(packet);
  if (!query) return 0;
  STEPPE_ASSERT(dns::Reply(*query, dns::Status::kRefused, 512).finish().size() <= size);
  if (!dns::is_in_zone(*query)) return 0;
  const std::string rest = to_utf8(packet.substr(query->packet.size()));
  schema::ServiceSet set;
  set.set_id("a");
  set.set_datacenter(rest);
  for (const std::string& address : {rest, std::string("10.0.0.1"), std::string("fd00::1")}) {
    schema::ServiceInstance& service = *set.add_services();
    service.set_name("web");
    service.set_address(address);
    service.add_tags(rest);
  }
  catalog::Catalog catalog;
  catalog.put(set, 1);
  SeededRng rng(1);
  STEPPE_ASSERT(dns::answer({catalog, "127.0.0.1"}, *query, 512, rng).size() <= 512);
  return 0;
}
