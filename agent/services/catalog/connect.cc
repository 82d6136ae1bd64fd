#include "agent/services/catalog/connect.h"

#include <algorithm>
#include <format>

#include "agent/model/connect.h"
#include "init/base/bytes.h"
#include "init/base/text.h"

namespace steppe::catalog {
namespace {

std::string sidecar_name(std::string_view service) { return std::format("{}{}", service, model::kSidecarSuffix); }

}  // namespace

std::vector<Endpoint> connect_endpoints(const Catalog& catalog, std::string_view service) {
  std::vector<Endpoint> out = catalog.named(sidecar_name(service));
  std::ranges::copy(catalog.named(service), std::back_inserter(out));
  std::erase_if(out, [&](const Endpoint& endpoint) {
    return !equals_ignoring_case(endpoint.service->connect_service(), service);
  });
  return out;
}

uint64_t connect_index(const Catalog& catalog, std::string_view service) {
  return std::max(catalog.index_of(service), catalog.index_of(sidecar_name(service)));
}

std::string virtual_address(std::string_view service) {
  constexpr uint32_t kFirst = 0xf0000001, kCount = 0x0ffffffd;  // without the network's own and the broadcast address
  const uint32_t address = kFirst + crc32c(as_bytes(lower(service))) % kCount;
  return std::format("{}.{}.{}.{}", address >> 24, address >> 16 & 0xff, address >> 8 & 0xff, address & 0xff);
}

const schema::Intention* deciding_intention(const schema::IntentionSet& set, std::string_view source,
                                            std::string_view destination) {
  const auto rank = [](const schema::Intention& one) {
    return std::pair(one.destination() != "*", one.source() != "*");
  };
  const schema::Intention* best = nullptr;
  for (const schema::Intention& one : set.intentions()) {
    const bool matches = (equals_ignoring_case(one.source(), source) || one.source() == "*") &&
                         (equals_ignoring_case(one.destination(), destination) || one.destination() == "*");
    if (matches && (best == nullptr || rank(one) > rank(*best))) best = &one;
  }
  return best;
}

bool allows_connection(const schema::IntentionSet& set, std::string_view source, std::string_view destination) {
  const schema::Intention* intention = deciding_intention(set, source, destination);
  return intention == nullptr ? set.allows_by_default() : intention->action() == "allow";
}

std::map<std::string, bool> sources_of(const schema::IntentionSet& set, std::string_view destination) {
  std::map<std::string, bool> named, for_all;
  for (const schema::Intention& one : set.intentions()) {
    if (equals_ignoring_case(one.destination(), destination)) named[one.source()] = one.action() == "allow";
    if (one.destination() == "*") for_all[one.source()] = one.action() == "allow";
  }
  if (!named.contains("*")) named.merge(for_all);
  named.emplace("*", set.allows_by_default());
  return named;
}

}  // namespace steppe::catalog
