#pragma once

#include <map>
#include <span>
#include <string>
#include <vector>

#include "agent/cli/declared_base/kind.h"

namespace steppe::cli::declared {

struct Declarations {
  std::map<Key, Object> objects;
  std::map<Key, schema::FolderHolding> record;  // as far as the token sees it
};

// Reads the folder and its record, and gives the session the folder's name. kInvalid has the errors of all kinds.
io::Task<Result<Declarations>> read_declarations(Session& session, std::span<const Kind> kinds, std::string root);

struct Step {
  const Kind* kind = nullptr;
  Key key;
  Change change;
};

// Its steps point into `live`, into the declarations and into the table of kinds. It may be moved, and not copied.
struct Plan {
  std::map<Key, Object> live;
  std::vector<Step> steps;  // in the order in which they are applied
  std::vector<Key> forgotten;  // Their entries end.
  std::set<std::string> policy;  // the lines of the one that applies the folder
  schema::Harms harms_of_pruning;

  size_t count(Action action) const;
  size_t failures() const;  // with unseen_changes()
  size_t unseen_changes() const;
  size_t unseen() const;
  schema::Harms harms() const;
  bool has_changes() const { return count(Action::kNone) != steps.size(); }
};

enum class Pruning : uint8_t { kOff, kOn };

// Changes nothing in the cluster. `kinds` are in the order of their stages.
io::Task<Result<Plan>> make_plan(Session& session, std::span<const Kind> kinds, const Declarations& declarations,
                                 Pruning pruning);

// Differs whenever somebody has written the object. `live` is null for one that is absent.
std::string state_of(const Object* live);

// Asks whether the jobs that the plan leaves alone have failed.
io::Task<Result<>> add_failures(Session& session, Plan& plan);

}  // namespace steppe::cli::declared
