// "PATH?QUERY\nBODY": a service, check, session or transaction, and then any read of the catalogue.
#include "agent/services/catalog/consul/outside_services.h"
#include "agent/services/catalog/consul/views.h"
#include "init/base/assert.h"
#include "init/json/reader.h"

using namespace steppe;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  const std::string_view target = text.substr(0, text.find('\n')), path = target.substr(0, target.find('?'));
  catalog::Catalog catalog;
  consul::OutsideServices outside([&](schema::ServiceSet set) { catalog.put(std::move(set), 1); });
  schema::ServiceSet node;
  node.set_id("node/n");
  catalog.put(node, 1);
  outside.follow(catalog, "n", {});

  const std::string_view body = text.substr(target.size());
  (void)consul::parse_session(body, {});
  (void)consul::parse_transaction(body);
  if (const auto service = consul::parse_registration(body); service.ok()) (void)outside.add(*service, catalog, {});
  if (const auto check = consul::parse_check(body); check.ok()) (void)outside.add_check(*check, {});
  const MonoTime later = MonoTime{} + std::chrono::minutes(1);
  for (const auto& probe : outside.advance(later).probes) outside.record(probe, {"passing", ""}, later);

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
