#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>

#include "agent/client/hooks/task_hook.h"
#include "agent/client/templates/template_variables.h"

namespace steppe::client {

using ValuesByKey = std::map<Dependency, KnownVariable>;

// A frame for each key and variable. Other values, and refusals, are left out.
std::string encode_values(const ValuesByKey& values);
// All of them, marked as recalled, or none.
Result<ValuesByKey> decode_values(std::string_view bytes);

// Keeps the keys and variables that one task reads for the next agent, so that the task can restart while no server
// answers. They are in a file in the task's secrets/, and only if that is in memory and has room to spare. Loop thread only.
class KeptValues {
 public:
  static constexpr const char* kFile = "secrets/.template_values";

  explicit KeptValues(const TaskHookContext& context) : context_(context) {}

  // Only the first call reads.
  io::Task<void> load();
  // Adds what `known` lacks. True: it has all that is wanted, and only thanks to recalled values.
  bool fill_in(KnownVariables& known, const std::set<Dependency>& wanted);
  // Writes only after a change.
  io::Task<void> save(std::shared_ptr<const KnownVariables> known, std::set<Dependency> wanted);

 private:
  const TaskHookContext context_;
  ValuesByKey recalled_;  // until a server has answered for them
  size_t saved_hash_ = std::hash<std::string>()(""), saved_size_ = 0;
  bool loaded_ = false;
};

}  // namespace steppe::client
