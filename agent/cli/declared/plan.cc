#include "agent/cli/declared/plan.h"

#include <algorithm>
#include <format>
#include <ranges>

#include "agent/cli/declared_base/difference.h"
#include "agent/cli/declared_base/servers.h"
#include "agent/cli/declared_kinds/kinds.h"
#include "agent/http/command_link/together.h"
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
      if (kind.name == "namespace") folder.namespaces().insert(object.name);
      const auto [first, is_new] = all.emplace(Key{std::string(kind.name), object.space, object.name}, object);
      if (is_new) continue;
      errors.push_back(std::format("{}: the {} is also declared in {}: keep one", object.origin, describe(first->first),
                                   first->second.origin));
    }
  }
  if (!errors.empty()) return {Code::kInvalid, join(errors, "\n")};
  return all;
}

class Planner {
 public:
  Planner(Session& session, std::span<const Kind> kinds, const Declarations& declarations, Pruning pruning)
      : session_(session), kinds_(kinds), folder_(declarations), pruning_(pruning) {}

  io::Task<Result<Plan>> run() {
    for (const auto& [key, object] : folder_.objects) {
      session_.declared[key] = &object;
      for (const Key& need : needs_of(object)) needed_by_.emplace(need, key);
    }
    STEPPE_CO_TRY_VOID(co_await ask_for_verdicts());
    std::vector<io::Task<Result<>>> looks;
    looks.reserve(kinds_.size());
    for (const Kind& kind : kinds_) looks.push_back(find_live(kind));
    STEPPE_CO_TRY_VOID(co_await run_together(session_.context.loop(), std::move(looks), kReadersTogether));

    for (const auto& [key, object] : folder_.objects) {
      if (!plan_.live.contains(key) && !is_unseen(key)) session_.to_create.insert(key);
    }
    for (const Kind& kind : kinds_) {
      for (const auto& [key, object] : of_kind(folder_.objects, kind)) co_await plan_declared(kind, key, object);
    }
    for (const Kind& kind : kinds_ | std::views::reverse) {
      for (const auto& [key, holding] : of_kind(folder_.record, kind) | std::views::reverse) {
        if (is_dropped(key)) co_await plan_dropped(kind, key, holding);
      }
    }

    add_harms_of_pruning();
    if (!errors_.empty()) co_return Error(Code::kInvalid, join(errors_, "\n"));
    co_return std::move(plan_);
  }

 private:
  const Object* live(const Key& key) const {
    const auto found = plan_.live.find(key);
    return found == plan_.live.end() ? nullptr : &found->second;
  }

  bool is_unseen(const Key& key) const { return unseen_.contains(key); }
  bool is_dropped(const Key& key) const {
    return !folder_.objects.contains(key) && !folder_.record.at(key).is_pruned();
  }

  io::Task<void> declare(const Kind& kind, const Key& key, const Object& object) {
    schema::FolderObject& out = session_.sent[key];
    *out.mutable_key() = key_on_wire(key);
    (*out.mutable_inputs())["files"] = digest_of(object.fields);
    for (const SecretRef& secret : object.secrets) {
      schema::FolderSecret& one = *out.add_secrets();
      one.set_namespace_(secret.space);
      one.set_path(secret.path);
      one.set_item(secret.item);
    }
    if (kind.declare == nullptr) co_return;

    const Result<> declared = co_await kind.declare(session_, object, out);
    if (!declared.ok() && declared.error().message().contains("Permission denied")) unseen_.insert(key);
    else if (!declared.ok()) add_error(key, object, declared.error());
  }

  io::Task<Result<>> ask_for_verdicts() {
    FolderObjects objects, jobs;
    for (const Kind& kind : kinds_) {
      for (const auto& [key, object] : of_kind(folder_.objects, kind)) {
        co_await declare(kind, key, object);
        objects.push_back(session_.sent.at(key));
        if (is_job(key) && session_.options.retry()) jobs.push_back(awaited_job(session_, key));
      }
    }
    if (!errors_.empty()) co_return Error(Code::kInvalid, join(errors_, "\n"));
    if (objects.empty()) co_return Result<>();

    // The record must know of a failure that no apply has waited for.
    if (!jobs.empty()) STEPPE_CO_TRY_VOID(co_await ask_servers(session_, "wait", std::move(jobs)));
    STEPPE_CO_TRY(const schema::FolderReply reply, co_await ask_servers(session_, "plan", std::move(objects)));
    plan_.policy.insert(reply.policy().begin(), reply.policy().end());
    for (const schema::FolderVerdict& verdict : reply.verdicts()) {
      const Key key = key_of(verdict.key());
      session_.verdicts[key] = verdict;
      if (verdict.state() == "hidden") unseen_.insert(key);
      if (is_job(key) && verdict.index() != 0)
        plan_.live[key] = {.space = key.space, .name = key.name, .index = verdict.index()};
    }
    co_return Result<>();
  }

  io::Task<Result<>> add_live(const Kind& kind, Key key) {
    STEPPE_CO_TRY(Objects found, co_await (kind.is_never_listed ? kind.find(session_, key) : kind.list(session_)));
    for (Object& object : found) {
      Key own{std::string(kind.name), object.space, object.name};
      plan_.live.emplace(std::move(own), std::move(object));
    }
    co_return Result<>();
  }

  io::Task<Result<>> find_live(const Kind& kind) {
    std::set<Key> wanted;
    for (const Key& key : of_kind(folder_.objects, kind) | std::views::keys) {
      if (!is_unseen(key) && !is_job(key)) wanted.insert(key);
    }
    for (const Key& key : of_kind(folder_.record, kind) | std::views::keys) {
      if (is_dropped(key)) wanted.insert(key);
    }

    // A token may use what it cannot list. The servers then judge the need, as they do those of jobs.
    const bool is_own = !wanted.empty();
    for (const auto& [need, user] : of_kind(needed_by_, kind)) {
      if (!is_job(user) && !is_unseen(user) && !folder_.objects.contains(need)) wanted.insert(need);
    }

    std::vector<io::Task<Result<>>> looks;
    for (const Key& key : wanted) {
      if (kind.is_never_listed || looks.empty()) looks.push_back(add_live(kind, key));
    }
    const Result<> found = co_await run_together(session_.context.loop(), std::move(looks), kReadersTogether);
    if (!found.ok()) co_return is_own ? found.error().wrap(std::format("read each {}", kind.name)) : Result<>();

    looked_for_.merge(wanted);
    co_return Result<>();
  }

  Result<> check_needs(const Object& object) const {
    for (const Key& need : needs_of(object)) {
      if (looked_for_.contains(need) && !folder_.objects.contains(need) && live(need) == nullptr)
        return {Code::kNotFound, std::format("neither the folder nor the cluster has the {}", describe(need))};
    }
    return {};
  }

  void add_error(const Key& key, const Object& object, const Error& error) {
    errors_.push_back(std::format("{}: {}: {}", object.origin, describe(key), trim(error.message())));
  }

  io::Task<void> plan_declared(const Kind& kind, Key key, const Object& object) {
    const schema::FolderVerdict& verdict = session_.verdicts.at(key);
    if (is_unseen(key)) {
      Change change{.wanted = &object, .is_unseen = true};
      if (!verdict.changed_inputs().empty()) change.failure = "its file has changed, and this token cannot apply that";
      plan_.steps.push_back({&kind, std::move(key), std::move(change)});
      co_return;
    }

    Change change{.wanted = &object, .live = live(key), .lacks = {verdict.lacks().begin(), verdict.lacks().end()}};
    change.details = field_difference(change.live == nullptr ? Fields() : change.live->fields, object.fields);
    if (change.live == nullptr) change.action = Action::kCreate;
    else if (!change.details.empty()) change.action = Action::kUpdate;

    Result<> planned = is_job(key) || change.action == Action::kNone ? Result<>() : check_needs(object);
    if (planned.ok()) planned = co_await kind.plan(session_, change);
    if (!planned.ok()) add_error(key, object, planned.error());

    if (change.action == Action::kUpdate) session_.to_update.insert(key);
    plan_.steps.push_back({&kind, std::move(key), std::move(change)});
  }

  io::Task<void> plan_dropped(const Kind& kind, Key key, const schema::FolderHolding& holding) {
    // An object that was deleted and made again by somebody else is no longer the folder's.
    const Object* object = live(key);
    const bool is_own = holding.made() && object != nullptr &&
                        (holding.created_at() == 0 || holding.created_at() == object->create_index);
    if (holding.lacks().empty() && (!is_own || (holding.is_shared() && pruning_ == Pruning::kOn)))
      plan_.forgotten.push_back(key);
    if (!is_own) co_return;

    Change change{.action = Action::kRemove, .live = object};
    if (holding.is_shared()) {
      change.kept_because = "another folder declares it";
    } else if (!holding.doubted_in().empty()) {
      change.kept_because =
          std::format("only a record in the namespace {} says that the folder made it", holding.doubted_in());
    } else if (kind.remove == nullptr) {
      change.kept_because = "this kind is never pruned";
    } else if (needed_by_.contains(key)) {
      change.kept_because = std::format("the {} needs it", describe(needed_by_.at(key)));
    } else {
      change.lacks.assign(holding.lacks().begin(), holding.lacks().end());
      const Result<> planned = co_await kind.plan(session_, change);
      if (!planned.ok() && pruning_ == Pruning::kOn)
        errors_.push_back(std::format("{}: {}", describe(key), planned.error().message()));
    }

    // A job that is stopped already needs only its mark in the record.
    const bool is_done = change.action == Action::kNone && change.kept_because.empty();
    if (is_done && (pruning_ == Pruning::kOff || !holding.lacks().empty())) co_return;
    if (change.kept_because.empty() && pruning_ == Pruning::kOff) change.kept_because = "only -prune removes it";
    if (!change.kept_because.empty())
      change = {.live = object,
                .notes = {"it has left the folder, and stays: " + change.kept_because},
                .kept_because = change.kept_because};
    plan_.steps.push_back({&kind, std::move(key), std::move(change)});
  }

  // A submodule that was not fetched, or a file that was cut short, looks like a wish to remove all that it had.
  void add_harms_of_pruning() {
    struct Counts {
      int removed = 0, declared = 0;
    };
    std::map<std::pair<std::string, std::string>, Counts> by_sort;  // and by namespace
    for (const Step& step : plan_.steps) {
      const Key& key = step.key;
      if (step.change.wanted != nullptr) {
        const std::string_view sort = step.change.wanted->sort;
        ++by_sort[{sort.empty() ? key.kind : std::string(sort), key.space}].declared;
      } else if (step.change.action == Action::kRemove) {
        const bool follows_job = key.kind == "grant" && !folder_.objects.contains({"job", key.space, key.name});
        const std::string_view sort = folder_.record.at(key).is_project() ? kProjectSort : key.kind;
        if (!follows_job) ++by_sort[{std::string(sort), key.space}].removed;
      }
    }

    for (const auto& [group, counts] : by_sort) {
      if (counts.removed <= counts.declared) continue;

      const auto& [sort, space] = group;
      std::string subject = lower(space.empty() ? sort : std::format("{}/{}", space, sort));
      std::ranges::replace(subject, ' ', '-');
      plan_.harms_of_pruning.push_back(schema::make_harm(
          schema::HarmKind::kPruneMost, subject,
          std::format("Of the kind \"{}\"{}, -prune would remove {} and leave {}. Check that the folder is complete.",
                      sort, space.empty() ? "" : " in the namespace " + space, counts.removed, counts.declared)));
    }
  }

  Session& session_;
  const std::span<const Kind> kinds_;
  const Declarations& folder_;
  const Pruning pruning_;

  Plan plan_;
  std::map<Key, Key> needed_by_;
  std::set<Key> unseen_, looked_for_;
  std::vector<std::string> errors_;
};

}  // namespace

io::Task<Result<Declarations>> read_declarations(Session& session, std::span<const Kind> kinds, std::string root) {
  STEPPE_CO_TRY(Folder folder, Folder::open(std::move(root)));
  STEPPE_CO_TRY(*session.options.mutable_folder(), folder_name(folder));
  for (const std::string& name : folder.directories()) session.options.add_directories(name);

  const Result<schema::FolderReply> reply = co_await ask_servers(session, "plan", {});
  session.options.clear_directories();
  if (!reply.ok() && reply.error().code() == Code::kNotFound) {
    co_return Error(Code::kUnsupported,
                    std::format("the agent at {} is no Steppe, or is older than this program: check -address and "
                                "NOMAD_ADDR, or upgrade the servers",
                                session.context.options().address));
  }
  if (!reply.ok()) co_return reply.error();

  Declarations declarations;
  for (const schema::FolderHolding& holding : reply->record()) declarations.record[key_of(holding.key())] = holding;
  folder.namespaces().insert(reply->namespaces().begin(), reply->namespaces().end());
  STEPPE_CO_TRY(declarations.objects, read_objects(session.context, kinds, folder));
  co_return declarations;
}

size_t Plan::count(Action action) const {
  return static_cast<size_t>(std::ranges::count(steps, action, [](const Step& step) { return step.change.action; }));
}

size_t Plan::failures() const {
  return std::ranges::count_if(steps, [](const Step& step) { return !step.change.failure.empty(); });
}

size_t Plan::unseen_changes() const {
  return std::ranges::count_if(steps,
                               [](const Step& step) { return step.change.is_unseen && !step.change.failure.empty(); });
}

size_t Plan::unseen() const {
  return std::ranges::count_if(steps, [](const Step& step) { return step.change.is_unseen; });
}

schema::Harms Plan::harms() const {
  schema::Harms all = harms_of_pruning;
  for (const Step& step : steps) {
    if (step.change.action != Action::kNone) all.insert(all.end(), step.change.harms.begin(), step.change.harms.end());
  }
  return all;
}

io::Task<Result<Plan>> make_plan(Session& session, std::span<const Kind> kinds, const Declarations& declarations,
                                 Pruning pruning) {
  if (declarations.objects.empty() && session.options.folder().empty())
    co_return Error(Code::kInvalid, "the folder declares nothing: check its path, and that its jobs are below jobs/");
  if (pruning == Pruning::kOn && session.options.folder().empty()) {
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

io::Task<Result<>> add_failures(Session& session, Plan& plan) {
  std::vector<Change*> changes;
  FolderObjects jobs;
  for (Step& step : plan.steps) {
    if (!is_job(step.key) || step.change.wanted == nullptr || step.change.is_unseen) continue;
    if (step.change.action != Action::kNone || !step.change.failure.empty()) continue;

    changes.push_back(&step.change);
    jobs.push_back(awaited_job(session, step.key));
  }
  if (jobs.empty()) co_return Result<>();

  STEPPE_CO_TRY(const schema::FolderReply reply, co_await ask_servers(session, "wait", std::move(jobs)));
  for (int i = 0; i < reply.verdicts_size(); ++i) {
    if (reply.verdicts(i).state() == "failed") changes[i]->failure = reply.verdicts(i).reason();
  }
  co_return Result<>();
}

}  // namespace steppe::cli::declared
