#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "agent/client/templates/dependency.h"
#include "agent/lib/gotemplate/value.h"
#include "init/base/secret.h"

namespace steppe::schema {
class VariablesFound;
}

// nomadVar and its kin. Rendering asks no server: it takes what the task knows and notes what it read. Who finds that
// something was unknown fetches it and renders again. Pure.
namespace steppe::client {

struct KnownVariable {
  gotemplate::Value value;  // the items, nil where there is no such variable; or the list
  bool denied = false;
  std::string version;  // differs when the above do; never empty
  std::string error;    // why a source other than the variables refuses it
  Secret encoded;       // of a key or a variable: the answer that it was made from
  bool recalled = false;  // an earlier agent knew it, and no server has confirmed it since

  static KnownVariable of(const VariableRead& key, const schema::VariablesFound& found);
};

struct KnownVariables {
  uint64_t index = 0;
  std::map<Dependency, KnownVariable> by_key;
};

// What one rendering has read. Its text counts only when nothing was unknown or missing.
struct VariableReads {
  std::map<Dependency, std::string> versions;  // "": unknown
  std::vector<std::string> missing;             // what it waits for: "nomad.var.block(path@default.global)"
  std::map<std::string, size_t> files;          // read by `file`: a hash of the content, or of the error
  std::map<std::string, std::optional<std::string>> node_meta;  // read by `env "meta.KEY"`
  bool files_changed = false;                   // set by whoever looked at them again
  bool recalled = false;                        // one of its values was

  schema::TaskCause cause;  // of the first of `missing`
  std::string missing_item;  // describes the first item that was printed although its variable lacks it
  schema::TaskCause item_cause;  // is set if that is a service instead

  // Makes the task wait for a policy as it waits for a missing value.
  void note_denied(const Dependency& dependency);

  bool any() const { return !versions.empty() || !files.empty() || !node_meta.empty(); }
  bool unknown() const;
  bool outdated_by(const KnownVariables& known) const;
};

struct VariableScope {
  const KnownVariables& known;
  VariableReads& reads;
  std::string namespace_name, region;  // the task's
  std::string node;           // its name
};
// `scope` outlives the functions.
void add_variable_functions(gotemplate::Functions& out, const VariableScope& scope);

// For gotemplate::Options::printed_missing. Maps that are no variable are passed over.
void note_missing_item(VariableReads& reads, const gotemplate::Map& map, const std::string& key);

// An error of rendering `source` as a task event may show it: without values of variables, and without quoted texts
// that `source` does not hold itself.
std::string without_secrets(std::string message, std::string_view source, const KnownVariables& known);

}  // namespace steppe::client
