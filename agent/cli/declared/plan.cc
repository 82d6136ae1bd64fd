#include "agent/cli/declared/plan.h"

#include <algorithm>
#include <format>
#include <ranges>

#include "agent/cli/declared_base/difference.h"
#include "init/base/text.h"

namespace steppe::cli::declared {
namespace {

std::vector<Key> needs_of(const Object& object) {
  std::vector<Key> needs = object.needs;
  if (!object.space.empty() && object.space != "default") needs.push_back({"namespace", "", object.space});
  return needs;
}

template <class Value>
auto of_kind(const std::map<Key, Value>& all, const Kind& kind) {
  const std::string name(kind.name);
  return std::ranges::subrange(all.lower_bound({name, "", ""}), all.lower_bound({name + '\0', "", ""}));
}

class Planner {
 public:
  Planner(Session& session, std::span<const Kind> kinds, const Declarations& declarations, Pruning pruning)
      : session_(session), kinds_(kinds), folder_(declarations), pruning_(pruning) {}

  io::Task<Result<Plan>> run() {
    for (const auto& [key, object] : folder_.objects) session_.declared[key] = &object;
    STEPPE_CO_TRY(plan_.record, co_await Record::load(session_, folder_.folder_name));
    STEPPE_CO_TRY_VOID(co_await list_objects());
    forget_lost_objects();
    if (pruning_ == Pruning::kOn) STEPPE_CO_TRY_VOID(co_await forget_adopted_objects());

    for (const auto& [key, object] : folder_.objects) {
      if (!plan_.live.contains(key)) session_.to_create.insert(key);
    }

    for (const Kind& kind : kinds_) {
      for (const auto& [key, object] : of_kind(folder_.objects, kind)) co_await plan_declared(kind, key, object);
    }
    for (const Kind& kind : kinds_ | std::views::reverse) {
      for (const auto& [key, entry] : of_kind(plan_.record.entries(), kind) | std::views::reverse) {
        if (entry.is_made && !folder_.objects.contains(key)) co_await plan_dropped(kind, key);
      }
    }

    if (!errors_.empty()) co_return Error(Code::kInvalid, join(errors_, "\n"));
    co_return std::move(plan_);
  }

 private:
  const Object* live(const Key& key) const {
    const auto found = plan_.live.find(key);
    return found == plan_.live.end() ? nullptr : &found->second;
  }

  io::Task<Result<>> list_objects() {
    for (const auto& [key, object] : folder_.objects) {
      for (const Key& need : needs_of(object)) needed_by_.emplace(need, key);
    }

    for (const Kind& kind : kinds_) {
      const bool is_own = !of_kind(folder_.objects, kind).empty() || !of_kind(plan_.record.entries(), kind).empty();
      if (!is_own && of_kind(needed_by_, kind).empty()) continue;

      // A token may use what it cannot list. The servers then judge the need.
      Result<Objects> objects = co_await kind.list(session_);
      if (!objects.ok() && is_own) co_return objects.error().wrap(std::format("list each {}", kind.name));
      if (!objects.ok()) continue;

      listed_.emplace(kind.name);
      for (Object& object : *objects) {
        Key key{std::string(kind.name), object.space, object.name};
        plan_.live.emplace(std::move(key), std::move(object));
      }
    }
    co_return Result<>();
  }

  // An object that was deleted and made again by somebody else is no longer the folder's.
  void forget_lost_objects() {
    const std::map<Key, Record::Entry> entries = plan_.record.entries();
    for (const auto& [key, entry] : entries) {
      if (!listed_.contains(key.kind)) continue;

      const Object* object = live(key);
      const bool is_lost = object == nullptr ? !folder_.objects.contains(key)
                                             : entry.create_index != 0 && entry.create_index != object->create_index;
      if (is_lost) plan_.record.set(key, {});
    }
  }

  io::Task<Result<>> forget_adopted_objects() {
    STEPPE_CO_TRY(const std::set<std::string> names, co_await Record::folder_names(session_));
    for (const std::string& name : names) {
      if (name == folder_.folder_name) continue;

      STEPPE_CO_TRY(const Record other, co_await Record::load(session_, name));
      for (const auto& [key, entry] : other.entries()) {
        const Object* object = live(key);
        const bool is_theirs = entry.is_made && object != nullptr && entry.create_index == object->create_index;
        if (is_theirs && !folder_.objects.contains(key)) plan_.record.set(key, {});
      }
    }
    co_return Result<>();
  }

  Result<> check_needs(const Object& object) const {
    for (const Key& need : needs_of(object)) {
      if (listed_.contains(need.kind) && !folder_.objects.contains(need) && live(need) == nullptr)
        return {Code::kNotFound, std::format("neither the folder nor the cluster has the {}", describe(need))};
    }
    return {};
  }

  io::Task<void> plan_declared(const Kind& kind, Key key, const Object& object) {
    Change change{.wanted = &object, .live = live(key)};
    if (change.live == nullptr && object.runs_once && plan_.record.entry(key).submitted == digest_of(object.fields)) {
      change.notes.emplace_back("it has run and was collected, and runs again only when its files change");
      plan_.steps.push_back({&kind, std::move(key), std::move(change)});
      co_return;
    }

    change.details = field_difference(change.live == nullptr ? Fields() : change.live->fields, object.fields);
    if (change.live == nullptr) change.action = Action::kCreate;
    else if (!change.details.empty()) change.action = Action::kUpdate;

    Result<> planned = check_needs(object);
    if (planned.ok()) planned = co_await kind.plan(session_, change);
    if (!planned.ok())
      errors_.push_back(std::format("{}: {}: {}", object.origin, describe(key), trim(planned.error().message())));

    if (change.action == Action::kUpdate) session_.to_update.insert(key);
    plan_.steps.push_back({&kind, std::move(key), std::move(change)});
  }

  io::Task<void> plan_dropped(const Kind& kind, Key key) {
    Change change{.action = Action::kRemove, .live = live(key)};
    if (kind.remove == nullptr) {
      change.kept_because = "this kind is never pruned";
    } else if (needed_by_.contains(key)) {
      change.kept_because = std::format("the {} needs it", describe(needed_by_.at(key)));
    } else {
      const Result<> planned = co_await kind.plan(session_, change);
      if (!planned.ok() && pruning_ == Pruning::kOn)
        errors_.push_back(std::format("{}: {}", describe(key), planned.error().message()));
      if (change.action == Action::kNone && change.kept_because.empty()) {
        if (pruning_ == Pruning::kOn) plan_.record.set_pruned(key, *change.live);
        co_return;
      }
    }

    if (change.kept_because.empty() && pruning_ == Pruning::kOff) change.kept_because = "only -prune removes it";
    if (!change.kept_because.empty())
      change = {.live = change.live, .notes = {"it has left the folder, and stays: " + change.kept_because}};
    plan_.steps.push_back({&kind, std::move(key), std::move(change)});
  }

  Session& session_;
  const std::span<const Kind> kinds_;
  const Declarations& folder_;
  const Pruning pruning_;

  Plan plan_;
  std::map<Key, Key> needed_by_;
  std::set<std::string> listed_;
  std::vector<std::string> errors_;
};

std::string headline_of(const Ui& ui, const Step& step) {
  switch (step.change.action) {
    case Action::kCreate: return ui.green("+ " + describe(step.key));
    case Action::kUpdate: return ui.yellow("~ " + describe(step.key));
    case Action::kRemove: return ui.red("- " + describe(step.key));
    case Action::kNone: break;
  }
  return "  " + describe(step.key);
}

}  // namespace

Result<std::map<Key, Object>> read_objects(Context& context, std::span<const Kind> kinds, Folder& folder) {
  std::map<Key, Object> all;
  std::vector<std::string> errors;
  for (const Kind& kind : kinds) {
    const Result<Objects> objects = kind.read(context, folder);
    if (!objects.ok()) {
      errors.emplace_back(trim(objects.error().message()));
      continue;
    }

    for (const Object& object : *objects) {
      const auto [first, is_new] = all.emplace(Key{std::string(kind.name), object.space, object.name}, object);
      if (is_new) continue;
      errors.push_back(std::format("{}: the {} is also declared in {}: keep one", object.origin, describe(first->first),
                                   first->second.origin));
    }
  }
  if (!errors.empty()) return {Code::kInvalid, join(errors, "\n")};

  for (const std::string& path : folder.unread_declarations())
    errors.push_back(printable(path) + ": it looks like a declaration, but none is read from such a path");
  if (!errors.empty()) {
    errors.emplace_back(
        "Rename it, or move it out of the folder. A job is jobs/[NAMESPACE/]NAME.nomad.hcl, and a project is "
        "compose/[NAMESPACE/]NAME/compose.yaml. An export shows the other paths.");
    return {Code::kInvalid, join(errors, "\n")};
  }
  return all;
}

size_t Plan::count(Action action) const {
  return static_cast<size_t>(std::ranges::count(steps, action, [](const Step& step) { return step.change.action; }));
}

schema::Harms Plan::harms() const {
  schema::Harms all;
  for (const Step& step : steps) {
    if (step.change.action != Action::kNone) all.insert(all.end(), step.change.harms.begin(), step.change.harms.end());
  }
  return all;
}

io::Task<Result<Plan>> make_plan(Session& session, std::span<const Kind> kinds, const Declarations& declarations,
                                 Pruning pruning) {
  if (declarations.objects.empty() && (pruning == Pruning::kOn || declarations.folder_name.empty()))
    co_return Error(Code::kInvalid, "the folder declares nothing, so nothing is applied or pruned: check its path");
  if (pruning == Pruning::kOn && declarations.folder_name.empty()) {
    co_return Error(Code::kInvalid,
                    "only a folder with a name records what it makes, which -prune needs: add folder { name = "
                    "\"NAME\" } to cluster.hcl, and apply it once with -adopt");
  }

  Planner planner(session, kinds, declarations, pruning);
  co_return co_await planner.run();
}

std::string state_of(const Object* live) {
  return live == nullptr ? "absent" : std::format("{}-{}", live->index, digest_of(live->fields));
}

void show_steps(Ui& ui, const Plan& plan) {
  for (const Step& step : plan.steps) {
    const Change& change = step.change;
    if (change.action == Action::kNone && change.notes.empty()) continue;

    ui.line(headline_of(ui, step));
    if (change.action != Action::kNone) {
      for (const std::string& line : change.details) ui.line("    " + printable(line));
      for (const std::string& effect : change.effects) ui.line(ui.bold("    ! " + printable(effect)));
    }
    for (const std::string& note : change.notes) ui.line("    note: " + printable(note));
  }
}

std::string summary_of(const Plan& plan) {
  if (!plan.has_changes()) return "No changes.";
  return std::format("Plan: {} to create, {} to change, {} to remove.", plan.count(Action::kCreate),
                     plan.count(Action::kUpdate), plan.count(Action::kRemove));
}

}  // namespace steppe::cli::declared
