#pragma once

#include <map>
#include <span>
#include <string>
#include <vector>

#include "agent/cli/declared/record.h"
#include "agent/cli/declared_base/kind.h"

namespace steppe::cli::declared {

struct Declarations {
  std::string folder_name;  // "" without a `folder` block
  std::map<Key, Object> objects;
};

// kInvalid has the errors of all kinds.
Result<std::map<Key, Object>> read_objects(Context& context, std::span<const Kind> kinds, Folder& folder);

struct Step {
  const Kind* kind = nullptr;
  Key key;
  Change change;
};

// Its steps point into `live`, into the declarations and into the table of kinds. It may be moved, and not copied.
struct Plan {
  Record record;
  std::map<Key, Object> live;
  std::vector<Step> steps;  // in the order in which they are applied

  size_t count(Action action) const;
  schema::Harms harms() const;
  bool has_changes() const { return count(Action::kNone) != steps.size(); }
};

enum class Pruning : uint8_t { kOff, kOn };

// Changes nothing in the cluster. `kinds` are in the order of their stages.
io::Task<Result<Plan>> make_plan(Session& session, std::span<const Kind> kinds, const Declarations& declarations,
                                 Pruning pruning);

// Differs whenever somebody has written the object. `live` is null for one that is absent.
std::string state_of(const Object* live);

void show_steps(Ui& ui, const Plan& plan);
std::string summary_of(const Plan& plan);

}  // namespace steppe::cli::declared
