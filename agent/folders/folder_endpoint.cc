#include "agent/folders/folder_endpoint.h"

#include <algorithm>
#include <array>
#include <format>

#include "agent/folders/job_outcome.h"
#include "agent/folders/job_prospects.h"
#include "agent/folders/object_rights.h"
#include "agent/folders/record.h"
#include "agent/model/equality.h"
#include "agent/model/settings/job_settings.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/core/led.h"
#include "agent/server/core/namespace_rules.h"
#include "agent/server/core/off_loop.h"
#include "agent/state/tables/tables.h"

namespace steppe::folders {
namespace {

using endpoint::Outcome;

constexpr Duration kMaxPatience = std::chrono::seconds(10), kCatchUpLimit = std::chrono::seconds(2);
constexpr size_t kMaxNameBytes = 1024, kMaxInputs = 256;

bool is_job(const schema::FolderObject& object) { return object.key().kind() == "job"; }

template <class Lacking>
void add_lacks(const std::vector<endpoint::Lack>& lacks, Lacking& out) {
  for (const endpoint::Lack& lack : lacks) out.add_lacks(lack.right);
}

void describe_record(const state::Snapshot& snapshot, const schema::FolderRequest& request,
                     const endpoint::Identity& who, schema::FolderReply& reply) {
  for (const schema::FolderEntry& entry : entries_of(snapshot, request.folder())) {
    const schema::FolderKey& key = entry.key();
    if (entry.folder().empty() || !may_see(who, key)) continue;

    const auto job = key.kind() == "job" ? snapshot.job(key.namespace_(), key.name()) : std::nullopt;
    schema::FolderHolding& holding = *reply.add_record();
    holding.set_folder(entry.folder());
    *holding.mutable_key() = key;
    holding.set_made(entry.made());
    holding.set_created_at(entry.created_at());
    holding.set_is_pruned(job && job->job_modify_index() == entry.pruned_at());
    holding.set_is_project(entry.is_project());
    holding.set_is_shared(entry_elsewhere(snapshot, entry).has_value());
    holding.set_doubted_in(entry.doubted_in());
    add_lacks(lacks_to_write(who, key), holding);
  }

  for (const std::string& name : request.directories()) {
    if (server::find_namespace(snapshot, name)) reply.add_namespaces(name);
  }
}

// Two teams may choose one name. One folder would then prune the other's objects.
Outcome<> check_own_name(const schema::FolderRequest& request, const std::vector<schema::FolderEntry>& record,
                         const endpoint::Identity& who, const state::Snapshot& snapshot) {
  const auto may_write = [&](const schema::FolderEntry& entry) { return lacks_to_write(who, entry.key()).empty(); };
  const auto is_known = [&](const schema::FolderObject& object) {
    return snapshot.item(tables::kFolderEntries, entry_id(request.folder(), object.key())).has_value();
  };
  if (record.empty() || std::ranges::any_of(record, may_write) || std::ranges::any_of(request.objects(), is_known))
    return {};
  return endpoint::bad_request(
      std::format("another folder is named \"{}\": give this one another name in cluster.hcl", request.folder()));
}

// Returns the state as it will be when the caller has written the request's namespaces, pools and addresses.
Outcome<std::unique_ptr<state::Store>> state_with_places(server::Core& core, const schema::FolderRequest& request,
                                                         const endpoint::Identity& who) {
  const state::Snapshot snapshot = core.store.snapshot();
  server::ItemBatch items;
  schema::LogNodePoolUpsert pools;
  for (const schema::FolderObject& object : request.objects()) {
    const std::string& kind = object.key().kind();
    const std::string& name = object.key().name();
    if (!lacks_to_write(who, object.key()).empty()) continue;

    if (kind == "namespace") items.put(tables::kNamespaces, name, object.space());
    if (kind == "node pool" && object.pool().name() == name) *pools.add_pools() = object.pool();
    if (kind == "floating address" && !snapshot.item(tables::kFloatingAddresses, name))
      items.put(tables::kFloatingAddresses, name, object.address());
  }

  std::unique_ptr<state::Store> store = core.store.fork();
  STEPPE_TRY_VOID(store->apply(snapshot.index() + 1, schema::LOG_ITEMS, as_bytes(items.command().SerializeAsString())));
  STEPPE_TRY_VOID(
      store->apply(snapshot.index() + 2, schema::LOG_NODE_POOL_UPSERT, as_bytes(pools.SerializeAsString())));
  return store;
}

void judge_object(const Trial& trial, const endpoint::Identity& who, const schema::FolderObject& object,
                  schema::FolderVerdict& verdict) {
  const schema::FolderEntry entry = entry_of(trial.snapshot, trial.request.folder(), object.key());
  const bool is_known = has_same_inputs(entry, object);
  *verdict.mutable_key() = object.key();
  if (const auto applied = entry.inputs().find("files"), wanted = object.inputs().find("files");
      applied != entry.inputs().end() && wanted != object.inputs().end() && applied->second != wanted->second)
    verdict.add_changed_inputs("files");
  if (!may_see(who, object.key())) return verdict.set_state("hidden");

  verdict.set_is_recorded(is_known && entry.doubted_in().empty() && (entry.made() || !trial.request.adopt()));
  verdict.set_may_record(lacks_to_write(who, object.key()).empty());
  add_lacks(lacks_to_apply(who, object), verdict);
  for (const schema::FolderSecret& secret : object.secrets()) {
    if (!secret.is_written()) *verdict.add_missing() = secret;
  }

  // A job comes without its text if the client lacks its secret inputs.
  const auto stored = trial.snapshot.job(object.key().namespace_(), object.key().name());
  if (is_job(object) && stored) verdict.set_index(stored->job_modify_index());
  if (!is_job(object) || !object.has_job()) return;

  judge_job(trial, entry, object, verdict);
  if (object.job().meta().contains(job_settings::kCompose.key) || verdict.after().stop()) return;
  for (schema::FolderSecret& secret : secrets_awaited_by(verdict.has_after() ? verdict.after() : object.job()))
    *verdict.add_missing() = std::move(secret);
}

}  // namespace

FolderEndpoint::FolderEndpoint(server::Core& core, conditions::Monitor& monitor, endpoint::Caller& nodes)
    : core_(core), monitor_(monitor), jobs_(core) {
  jobs_.reach_nodes_by(nodes);
}

void FolderEndpoint::add_methods(endpoint::Dispatcher& dispatcher) {
  const server::LedMethods methods{dispatcher, core_, *this};
  methods.add_with_retries<endpoint::Method::kFolderPlan>(&FolderEndpoint::plan);
  methods.add<endpoint::Method::kFolderApply>(&FolderEndpoint::apply);
  methods.add_with_retries<endpoint::Method::kFolderWait>(&FolderEndpoint::wait);
}

FolderEndpoint::Done FolderEndpoint::begin(const Request& request, const endpoint::Call& call) {
  // Others could learn nothing but the names of namespaces.
  using enum endpoint::Capability;
  const auto is_held = [&](endpoint::Capability capability) { return call.identity().allows_somewhere(capability); };
  if (std::ranges::none_of(std::array{kReadJob, kHostVolumeRead, kNodePoolRead, kQuotaRead, kOperatorRead}, is_held))
    co_return endpoint::denied(call.identity(), endpoint::lack_of({kReadJob}, "*"));

  const auto is_name = [](const std::string& text) { return text.size() <= kMaxNameBytes && !text.contains('\0'); };
  const auto is_input = [&](const auto& input) { return is_name(input.first) && is_name(input.second); };
  const auto is_well_formed = [&](const schema::FolderObject& object) {
    return is_name(object.key().kind()) && is_name(object.key().namespace_()) && is_name(object.key().name()) &&
           object.inputs().size() <= kMaxInputs && std::ranges::all_of(object.inputs(), is_input);
  };
  if (!is_name(request.folder()) || !is_name(request.commit()) ||
      !std::ranges::all_of(request.objects(), is_well_formed))
    co_return endpoint::bad_request(
        std::format("a name or digest has a NUL or more than {} bytes, or an object has "
                    "more than {} inputs",
                    kMaxNameBytes, kMaxInputs));

  if (request.folder() == "*" && !call.identity().allows(kManagement, {}))
    co_return endpoint::needs_management(call.identity());
  co_return co_await migrate_records(core_);
}

FolderEndpoint::Done FolderEndpoint::plan(const Request& request, const endpoint::Call& call,
                                          schema::FolderReply& reply) {
  STEPPE_CO_TRY_VOID(co_await begin(request, call));
  const endpoint::Identity& who = call.identity();
  STEPPE_CO_TRY(const std::unique_ptr<state::Store> store, state_with_places(core_, request, who));
  const state::Snapshot snapshot = store->snapshot();
  const Trial trial{core_, snapshot, request, server::new_eval(core_, "", "", "", 0, "job-register"),
                    core_.loop.wall()};

  auto judge = [&]() -> Outcome<> {
    if (request.objects().empty()) {
      describe_record(snapshot, request, who, reply);
      return {};
    }

    std::vector<schema::FolderEntry> record;
    if (!request.folder().empty()) record = entries_of(snapshot, request.folder());
    STEPPE_TRY_VOID(check_own_name(request, record, who, snapshot));
    for (const schema::FolderObject& object : request.objects())
      judge_object(trial, who, object, *reply.add_verdicts());

    if (!core_.settings.acl.enabled) return {};
    std::erase_if(record, [&](const schema::FolderEntry& entry) { return !may_see(who, entry.key()); });
    for (std::string& line : policy_for(request, record)) reply.add_policy(std::move(line));
    return {};
  };
  STEPPE_CO_TRY_VOID(co_await server::run_by_size(core_, SIZE_MAX, judge));

  for (schema::FolderVerdict& verdict : *reply.mutable_verdicts())
    STEPPE_CO_TRY_VOID(keep_missing_secrets(core_, who, verdict));
  co_return Outcome<>();
}

FolderEndpoint::Done FolderEndpoint::observe(const Request& request, const endpoint::Call& call,
                                             schema::FolderReply& reply) {
  co_await monitor_.catch_up(io::Deadline::in(core_.loop, kCatchUpLimit, call.deadline().stop));
  const state::Snapshot snapshot = core_.store.snapshot();
  const bool will_judge = core_.settings.suspects.after != Duration::zero();
  const overview::Unheard unheard{core_.suspects.nodes(), will_judge && !core_.suspects.judged()};

  std::map<int, std::vector<schema::Condition>> open;  // by the object's position
  for (int i = 0; i < request.objects_size(); ++i) {
    const schema::FolderKey& key = request.objects(i).key();
    if (reply.verdicts(i).state() != "waiting") continue;

    std::vector<schema::Condition>& own = open[i];
    for (const schema::Condition* one :
         monitor_.tracker().all_of(conditions::Subject::job(key.namespace_(), key.name())))
      own.push_back(*one);
  }

  server::ItemBatch outcomes;
  auto judge = [&] {
    for (const auto& [i, conditions] : open) {
      const schema::FolderObject& object = request.objects(i);
      auto stored = tables::kFolderEntries.find_or_new(snapshot, entry_id(request.folder(), object.key()));
      const schema::FolderEntry before = stored.row;
      judge_outcome(snapshot, unheard, conditions, object, stored.row, *reply.mutable_verdicts(i));

      const bool may_write = request.records_outcomes() && lacks_to_write(call.identity(), object.key()).empty();
      if (may_write && !model::same(before, stored.row)) outcomes.update(stored);
    }
    return true;
  };
  (void)co_await server::run_by_size(core_, SIZE_MAX, judge);
  if (!outcomes.empty()) STEPPE_CO_TRY_VOID(co_await outcomes.commit(core_));
  co_return Outcome<>();
}

FolderEndpoint::Done FolderEndpoint::wait(const Request& request, const endpoint::Call& call,
                                          schema::FolderReply& reply) {
  STEPPE_CO_TRY_VOID(co_await begin(request, call));
  for (const schema::FolderObject& object : request.objects()) {
    schema::FolderVerdict& verdict = *reply.add_verdicts();
    *verdict.mutable_key() = object.key();
    verdict.set_state(is_job(object) && may_see(call.identity(), object.key()) ? "waiting" : "hidden");
  }

  const Duration patience = std::clamp(Duration(request.patience()), Duration::zero(), kMaxPatience);
  const MonoTime end = core_.loop.now() + patience;
  while (true) {
    STEPPE_CO_TRY_VOID(co_await observe(request, call, reply));
    const bool waits =
        std::ranges::contains(reply.verdicts(), std::string_view("waiting"), &schema::FolderVerdict::state);
    if (!waits || core_.loop.now() >= end) co_return Outcome<>();

    const Result<> examined =
        co_await monitor_.examined().wait(io::Deadline::in(core_.loop, end - core_.loop.now(), call.deadline().stop));
    if (!examined.ok()) co_return Outcome<>();
  }
}

}  // namespace steppe::folders
