#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <variant>

#include "agent/schema/task_cause.h"

// What a template or a `secret` block reads from outside its task.
namespace steppe::client {

// nomadVar, nomadVarList.
struct VariableRead {
  std::string namespace_name, path;
  bool list = false;  // `path` is a prefix
  friend auto operator<=>(const VariableRead&, const VariableRead&) = default;
};

// key, ls, tree.
struct KeyRead {
  std::string key;
  bool recurse = false;
  friend auto operator<=>(const KeyRead&, const KeyRead&) = default;
};

// service, services, node, nodes, datacenters.
struct CatalogQuery {
  enum class Subject : uint8_t { kService, kServices, kNode, kNodes, kDatacenters };
  Subject subject = Subject::kService;
  std::string name = {};  // of the service or node
  std::string tag = {}, datacenter = {};
  std::string asker = {};  // the task's namespace; it is set only on the way to the catalogue
  friend auto operator<=>(const CatalogQuery&, const CatalogQuery&) = default;
};

// nomadService, or without a name nomadServices.
struct NomadServiceQuery {
  struct Choice {
    uint64_t count = 0;
    std::string key;
    friend auto operator<=>(const Choice&, const Choice&) = default;
  };
  std::string namespace_name;
  std::string name = {};
  std::optional<Choice> choice = {};
  friend auto operator<=>(const NomadServiceQuery&, const NomadServiceQuery&) = default;
};

// secret, secrets, pkiCert.
struct VaultRequest {
  std::string target;     // a path, perhaps with "?version=N" or "?list=true"
  std::string body = {};  // JSON to write there; empty: a read
  friend auto operator<=>(const VaultRequest&, const VaultRequest&) = default;
};

using Dependency = std::variant<VariableRead, KeyRead, CatalogQuery, NomadServiceQuery, VaultRequest>;

// For task events, in consul-template's notation: "kv.block(app/port)".
std::string describe(const Dependency& dependency);
// Returns the cause for a task that waits until `dependency` exists.
schema::TaskCause missing_cause(const Dependency& dependency);

}  // namespace steppe::client
