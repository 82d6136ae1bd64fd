// "PATH?QUERY\nREGISTRATION": a service from outside, and then any read of the catalogue that has it.
#include "agent/catalog/consul/outside_services.h"
#include "agent/catalog/consul/views.h"
#include "init/base/assert.h"
#include "init/json/reader.h"

using namespace steppe;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  const std::string_view target = text.substr(0, text.find('\n')), path = target.substr(0, target.find('?'));
  catalog::Catalog catalog;
  consul::OutsideServices outside([&](schema::ServiceSet set) { catalog.put(std::move(set), 1); });
  (void)outside.add(text.substr(target.size()), catalog, "n", {});
  (void)outside.expire(MonoTime{} + std::chrono::minutes(1));
  const consul::ReadRoute* route = consul::find_read_route(path);
  const auto query = http::Query::parse(target.substr(std::min(path.size() + 1, target.size())));
  if (route == nullptr || !query.ok()) return 0;
  const auto shown = route->show(
      {catalog, {}, [](std::string_view) { return true; }, *query, std::string(path.substr(route->path.size()))});
  if (!shown.ok()) return 0;
  json::Reader reader(*shown);
  STEPPE_ASSERT(reader.next() != json::Kind::kError && reader.skip() && reader.next() == json::Kind::kEnd);
  return 0;
}
