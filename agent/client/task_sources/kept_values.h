#pragma once

#include <array>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "agent/client/hooks/task_hook.h"
#include "agent/client/templates/template_variables.h"

namespace steppe::client {

using ValuesByKey = std::map<Dependency, KnownVariable>;

// The variables below nomad/nodes that a node's tasks have stored, by namespace, job and task. The task's next
// version starts on them if the link is lost in its turn.
using NodeValues = std::map<std::array<std::string, 3>, ValuesByKey>;

// Whether the task is one of a service or system job on an edge node, which starts without servers (decision 0292).
bool stores_values(const TaskInput& input);

// Returns a frame for each value that has its answer. Refusals are left out.
std::string encode_values(const ValuesByKey& values);
// All of them, marked as recalled, or none.
Result<ValuesByKey> decode_values(std::string_view bytes);

// Keeps the keys and variables that one task reads for the next agent, so that the task can restart while no server
// answers. They are in a file in the task's secrets/, and only if that is in memory and has room to spare. Loop thread only.
//
// Under stores_values() the file is on the disk instead, and also has what came from the catalogue and from Vault.
// Any other task has on the disk which variables of its node do not exist, since that is no secret.
class KeptValues {
 public:
  static constexpr const char* kFile = "secrets/.template_values";
  static constexpr const char* kStoredFile = "private/values";

  // `of_node` may be null.
  KeptValues(const TaskHookContext& context, std::shared_ptr<NodeValues> of_node)
      : context_(context), of_node_(std::move(of_node)) {}

  // Only the first call reads.
  io::Task<void> load();
  // Adds what `known` lacks. True: it has all that is wanted, and only thanks to recalled values.
  bool fill_in(KnownVariables& known, const std::set<Dependency>& wanted);
  // Adds all stored values that `known` lacks, so that later templates do not wait for the servers again. True: it has
  // all that is wanted.
  bool fall_back(KnownVariables& known, const std::set<Dependency>& wanted) const;
  // Writes only after a change.
  io::Task<void> save(std::shared_ptr<const KnownVariables> known, std::set<Dependency> wanted);

 private:
  void share_stored();
  io::Task<ValuesByKey> read(const char* name, size_t& hash);
  io::Task<void> store_unset(const KnownVariables& known, const std::set<Dependency>& wanted);
  io::Task<void> store(const KnownVariables& known, const std::set<Dependency>& wanted);

  const TaskHookContext context_;
  const std::shared_ptr<NodeValues> of_node_;
  ValuesByKey recalled_;  // until a server has answered for them
  size_t saved_hash_ = std::hash<std::string>()(""), stored_hash_ = saved_hash_;
  bool has_saved_ = false;
  ValuesByKey stored_;
  io::Permits loading_{context_.loop, 1};
  bool loaded_ = false, on_disk_ = false;
};

}  // namespace steppe::client
