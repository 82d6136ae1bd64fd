#include "agent/client/templates/dependency.h"

#include <format>

namespace steppe::client {
namespace {

std::string notation_of(const VariableRead& read) {
  return std::format("nomad.var.{}({}@{})", read.list ? "list" : "block", read.path, read.namespace_name);
}

std::string notation_of(const KeyRead& read) {
  return std::format("kv.{}({})", read.recurse ? "list" : "block", read.key);
}

std::string notation_of(const CatalogQuery& query) {
  using enum CatalogQuery::Subject;
  switch (query.subject) {
    case kService: return std::format("health.service({}{}{})", query.tag, query.tag.empty() ? "" : ".", query.name);
    case kServices: return "catalog.services";
    case kNode: return std::format("catalog.node({})", query.name);
    case kNodes: return "catalog.nodes";
    case kDatacenters: break;
  }
  return "catalog.datacenters";
}

std::string notation_of(const NomadServiceQuery& query) {
  return query.name.empty() ? "nomad.services" : std::format("nomad.service({})", query.name);
}

std::string notation_of(const VaultRequest& request) {
  return std::format("vault.{}({})", request.body.empty() ? "read" : "write", request.target);
}

}  // namespace

std::string describe(const Dependency& dependency) {
  return std::visit([](const auto& one) { return notation_of(one); }, dependency);
}

schema::TaskCause missing_cause(const Dependency& dependency) {
  using Kind = schema::TaskCause::Kind;
  if (const auto* variable = std::get_if<VariableRead>(&dependency); variable != nullptr && !variable->list)
    return {.kind = Kind::kVariableMissing, .subject = variable->path, .space = variable->namespace_name};
  if (const auto* key = std::get_if<KeyRead>(&dependency); key != nullptr && !key->recurse)
    return {Kind::kKeyMissing, key->key};
  return {Kind::kDependencyMissing, describe(dependency)};
}

}  // namespace steppe::client
