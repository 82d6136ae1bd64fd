#include "agent/server/tenancy/variable_endpoint.h"

#include <algorithm>
#include <format>

#include "agent/endpoint/denial.h"
#include "agent/model/compose_secrets/given_values.h"
#include "agent/model/settings/job_settings.h"
#include "agent/model/update_kind.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/core/led.h"
#include "agent/server/core/namespace_rules.h"
#include "agent/server/core/page.h"
#include "agent/server/core/query.h"
#include "agent/server/tenancy/item_times.h"
#include "agent/server/tenancy/quota_rules.h"
#include "agent/state/tables/tables.h"
#include "init/base/text.h"

namespace steppe::server {

using endpoint::bad_request;
using endpoint::Method;
using endpoint::Outcome;
using endpoint::VariableAccess;
using state::Snapshot;
using state::WatchKey;

struct VariableEndpoint::Order {
  enum class Kind : uint8_t { kPut, kDelete, kAcquire, kRenew, kRelease } kind = Kind::kPut;
  schema::Variable variable;    // as it was sent, with its namespace and path
  std::optional<uint64_t> cas;  // the modify index that it must have; 0: there must be none
  schema::VariableRecord lock;  // the caller's: its id, and for kAcquire its terms
};

namespace {

constexpr int kMostVariableAsks = 4096;
constexpr size_t kMostVariablesScanned = 1'000'000;  // by the lists of one watch, which holds the loop meanwhile
constexpr size_t kLongestLockId = 128;
constexpr Duration kFirstKeysPause = std::chrono::milliseconds(100);
constexpr int kFirstKeysTries = 50;

// A lock's id is what lets its holder write.
VariableRow::Lock lock_shown_to(const endpoint::Call& call) {
  const bool management = call.identity().allows(endpoint::Capability::kManagement, {});
  return management ? VariableRow::Lock::kShown : VariableRow::Lock::kHidden;
}

// Release 0.3.0 has stored a Compose service's variable, nomad/jobs/PROJECT/GROUP/TASK, without checksums.
void add_missing_checksums(const Snapshot& snapshot, const VariableRow& row, schema::Variable& opened) {
  if (!opened.given().empty() || !row.path().starts_with("nomad/jobs/")) return;
  const auto parts = split(row.path(), '/');
  const auto stored = parts.size() == 5 ? snapshot.job(row.space(), parts[2]) : std::nullopt;
  if (!stored) return;

  const schema::Job job = stored->decode();
  const schema::TaskGroup* group = model::find_group(job, parts[3]);
  if (group == nullptr || !job_settings::kCompose.of(job).is_on()) return;

  const auto task = std::ranges::find(group->tasks(), parts[4], &schema::Task::name);
  if (task != group->tasks().end()) *opened.mutable_given() = model::assume_given(opened, *task);
}

Outcome<std::optional<uint64_t>> variable_cas(const std::string& text) {
  if (text.empty()) return std::optional<uint64_t>();
  const Result<uint64_t> index = parse_uint(text);
  if (!index.ok()) return bad_request(std::format("can not parse cas: \"{}\" is not an index", text));
  return std::optional(*index);
}

// Nomad's answer has its status twice, the second time in the text.
endpoint::Failure invalid_variable(std::string_view why) { return bad_request(std::format("RPC Error:: 400,{}", why)); }

// Who may make namespaces may fill one before it is made, as tools do that create both at once. For others a name that
// their policy's pattern matches would be room outside every quota.
Outcome<> check_variable_space(const Snapshot& snapshot, const schema::Variable& sent, const endpoint::Call& call) {
  const std::string& space = sent.namespace_();
  if (find_namespace(snapshot, space)) return {};
  if (call.identity().allows(endpoint::Capability::kManagement, {}) && check_name_and_description(space, "").empty())
    return {};
  return bad_request(std::format("variable \"{}\" is in nonexistent namespace \"{}\"", sent.path(), space));
}

std::optional<schema::ItemWrite> variable_conflict(schema::VariableWriteReply& reply) {
  reply.set_http_status(409);
  reply.mutable_meta()->set_index(reply.variable().modify_index());
  return std::nullopt;
}

// A denial names what was asked for, since the hidden path is not the job's to know.
bool may_list(const endpoint::Identity& who, const VariableRow& row, const std::string& space,
              const std::string& prefix) {
  if (who.allows_variable(VariableAccess::kList, row.space(), row.path())) return true;
  who.note_denied({endpoint::Right::Kind::kPrefix, space, prefix, VariableAccess::kList});
  return false;
}

}  // namespace

io::Task<Outcome<>> VariableEndpoint::read(const schema::VariableReadRequest& request, const Call& call,
                                           schema::VariableReadReply& reply) {
  const std::string& path = request.variable_path();
  if (path.empty()) co_return bad_request("missing variable path");
  if (!call.identity().demand_variable(VariableAccess::kRead, call.space(), path))
    co_return endpoint::denied(call.identity(), endpoint::lack_of_variable(VariableAccess::kRead, call.space(), path));
  auto look = [&](const Snapshot& snapshot, std::vector<WatchKey>& keys) -> Outcome<uint64_t> {
    keys = {WatchKey::item(tables::kVariables, variable_id(call.space(), path))};
    reply.clear_variable();
    const auto row = find_variable(snapshot, call.space(), path);
    if (!row) return snapshot.item_index(tables::kVariables);
    *reply.mutable_variable() = row->metadata(lock_shown_to(call));
    STEPPE_TRY_VOID(open_variable(*core_.keyring, *row, *reply.mutable_variable()));
    add_missing_checksums(snapshot, *row, *reply.mutable_variable());
    return row->item.modify_index();
  };
  co_return co_await answer(core_, request.query(), call, reply.mutable_meta(), look);
}

io::Task<Outcome<>> VariableEndpoint::list(const schema::VariableReadRequest& request, const Call& call,
                                           schema::VariableListReply& reply) {
  auto look = [&](const Snapshot& snapshot, std::vector<WatchKey>& keys) -> Outcome<uint64_t> {
    keys = {WatchKey::item(tables::kVariables, {})};
    reply.clear_variables();
    STEPPE_TRY(Page page, Page::open(request.query(), *schema::Variable::descriptor(), key_of_job_token));
    const auto order = page.reverse() ? state::Order::kReverse : state::Order::kForward;
    each_variable(snapshot, {call.space(), request.query().prefix(), order}, [&](const VariableRow& row) {
      if (!may_list(call.identity(), row, call.space(), request.query().prefix())) return true;
      schema::Variable shown = row.metadata(lock_shown_to(call));
      const std::string token = std::format("{}.{}", row.space(), row.path());
      if (page.take(row.item.id(), token, [&]() -> const schema::Variable& { return shown; }))
        *reply.add_variables() = std::move(shown);
      return !page.done();
    });
    STEPPE_TRY_VOID(page.finish(reply.mutable_meta()));
    return std::max(snapshot.item_index(tables::kVariables), watch_policies(snapshot, call, keys));
  };
  co_return co_await answer(core_, request.query(), call, reply.mutable_meta(), look);
}

// A task may learn that its node has no values, also if the servers have not granted the node's name. So a job that
// looks for such values runs on every node, and waits for the right only where there is something to read.
static bool is_unset_for_own_node(const Snapshot& snapshot, const endpoint::Identity& who,
                                  const schema::VariableAsk& ask) {
  const endpoint::Workload* task = who.workload();
  if (task == nullptr || ask.namespace_() != task->space || !ask.path().starts_with("nomad/nodes/")) return false;

  const auto alloc = snapshot.alloc(AllocId::parse(task->alloc_id).value_or(AllocId()));
  const auto node = alloc ? snapshot.node(alloc->node_id()) : std::nullopt;
  if (!node) return false;

  const std::string own = std::format("nomad/nodes/{}", node->name());
  const bool is_own = ask.path() == own || ask.path() == std::format("{}/{}", own, task->job_id);
  return is_own && !find_variable(snapshot, ask.namespace_(), ask.path());
}

// All that a task's templates read, of one state, by one query that waits.
io::Task<Outcome<>> VariableEndpoint::watch(const schema::VariableWatchRequest& request, const Call& call,
                                            schema::VariableWatchReply& reply) {
  if (request.asks_size() > kMostVariableAsks)
    co_return bad_request(std::format("a task's templates read more than {} variables", kMostVariableAsks));
  const endpoint::Identity& who = call.identity();
  auto look = [&](const Snapshot& snapshot, std::vector<WatchKey>& keys) -> Outcome<uint64_t> {
    reply.clear_found();
    size_t scanned = 0;
    uint64_t index = 0;
    for (const schema::VariableAsk& ask : request.asks()) {
      schema::VariablesFound& found = *reply.add_found();
      keys.push_back(WatchKey::item(tables::kVariables, ask.list() ? "" : variable_id(ask.namespace_(), ask.path())));
      std::optional<VariableRow> row;
      if (ask.list()) {
        const std::string prefix = ask.namespace_() == "*" ? "" : ask.path();  // so that all rows on the way count
        each_variable(snapshot, {ask.namespace_(), prefix}, [&](const VariableRow& one) {
          if (one.path().starts_with(ask.path()) && may_list(who, one, ask.namespace_(), ask.path()))
            *found.add_variables() = one.metadata(VariableRow::Lock::kHidden);
          return ++scanned <= kMostVariablesScanned;
        });
        if (scanned > kMostVariablesScanned) {
          return bad_request(std::format("a task's templates list more than {} variables in all: name longer prefixes",
                                         kMostVariablesScanned));
        }
      } else if (is_unset_for_own_node(snapshot, who, ask) ||
                 who.demand_variable(VariableAccess::kRead, ask.namespace_(), ask.path())) {
        row = find_variable(snapshot, ask.namespace_(), ask.path());
      } else {
        found.set_denied(true);
      }
      index = std::max(index, row ? row->item.modify_index() : snapshot.item_index(tables::kVariables));
      if (!row) continue;
      schema::Variable& shown = *found.add_variables();
      shown = row->metadata(VariableRow::Lock::kHidden);
      STEPPE_TRY_VOID(open_variable(*core_.keyring, *row, shown));
      shown.clear_given();  // No task needs the checksum of a former secret.
    }
    return std::max(index, watch_policies(snapshot, call, keys));
  };
  co_return co_await answer(core_, request.query(), call, reply.mutable_meta(), look);
}

io::Task<Outcome<>> VariableEndpoint::apply(const schema::VariableWriteRequest& request, const Call& call,
                                            schema::VariableWriteReply& reply) {
  using enum Order::Kind;
  if (request.variable_path().empty()) co_return bad_request("missing variable path");
  Order order{.variable = request.variable()};
  schema::Variable& sent = order.variable;
  sent.set_path(request.variable_path());
  if (sent.namespace_().empty()) sent.set_namespace_(call.space());
  if (!call.identity().demand_variable(VariableAccess::kWrite, sent.namespace_(), sent.path()))
    co_return endpoint::denied(call.identity(),
                               endpoint::lack_of_variable(VariableAccess::kWrite, sent.namespace_(), sent.path()));
  if (request.lock_operations_size() > 1) co_return bad_request("multiple lock operations");
  STEPPE_CO_TRY(order.cas, variable_cas(request.cas()));
  for (const std::string& operation : request.lock_operations()) {
    if (order.cas) co_return bad_request("CAS can't be used with lock operations");
    order.kind = operation == "lock-acquire" ? kAcquire : operation == "lock-renew" ? kRenew : kRelease;
  }
  if (order.kind == kPut && sent.items().empty()) co_return bad_request("variable missing required Items object");
  if (sent.namespace_() == "*") co_return invalid_variable("can not target wildcard (\"*\")namespace");
  if (const Result<> size = check_variable_size(sent); !size.ok()) co_return invalid_variable(size.error().message());
  if (const Result<> path = check_variable_path(sent.path()); !path.ok())
    co_return invalid_variable(path.error().message());
  if (sent.lock().id().size() > kLongestLockId) co_return bad_request("a lock's ID has 128 bytes at most");
  order.lock.set_lock_id(sent.lock().id());
  if (order.kind == kAcquire) {
    if (const Result<> terms = read_lock_terms(sent.lock(), order.lock); !terms.ok())
      co_return invalid_variable(terms.error().message());
    if (sent.lock().id().empty()) order.lock.set_lock_id(Uuid::random(core_.rng).text());
  }
  if (order.kind != kPut && order.lock.lock_id().empty()) co_return bad_request("missing lock information");
  if (order.kind == kRelease && !sent.items().empty())
    co_return bad_request("lock release operation doesn't take variable items");
  // A new cluster makes its keys in its first moments.
  for (int tries = 0; tries < kFirstKeysTries && !core_.keyring->active(); ++tries)
    STEPPE_CO_TRY_VOID(co_await io::sleep_for(core_.loop, kFirstKeysPause, call.deadline().stop));
  co_return co_await carry_out(std::move(order), call, reply);
}

io::Task<Outcome<>> VariableEndpoint::remove(const schema::VariableWriteRequest& request, const Call& call,
                                             schema::VariableWriteReply& reply) {
  if (request.variable_path().empty()) co_return bad_request("missing variable path");
  if (!call.identity().demand_variable(VariableAccess::kDestroy, call.space(), request.variable_path()))
    co_return endpoint::denied(
        call.identity(), endpoint::lack_of_variable(VariableAccess::kDestroy, call.space(), request.variable_path()));
  Order order{.kind = Order::Kind::kDelete};
  order.variable.set_namespace_(call.space());
  order.variable.set_path(request.variable_path());
  STEPPE_CO_TRY(order.cas, variable_cas(request.cas()));
  co_return co_await carry_out(std::move(order), call, reply);
}

io::Task<Outcome<>> VariableEndpoint::carry_out(Order order, const Call& call, schema::VariableWriteReply& reply) {
  std::optional<io::Permits::Held> turn;
  if (!quota_name_of(core_.store.snapshot(), order.variable.namespace_()).empty()) {
    STEPPE_CO_TRY(io::Permits::Held held, co_await under_quota_.take(call.deadline()));
    turn.emplace(std::move(held));
  }
  // Each further round follows somebody else's commit.
  while (!call.deadline().stop.stop_requested() && core_.loop.now() < call.deadline().at) {
    STEPPE_CO_TRY(std::optional<schema::ItemWrite> write, judge(order, call, reply));
    if (!write) co_return Outcome<>();
    const Outcome<uint64_t> done = co_await ItemBatch().add(*std::move(write)).commit(core_);
    if (!done.ok() && done.error().code() == Code::kExists) continue;
    if (!done.ok()) co_return done.error();
    reply.mutable_meta()->set_index(*done);
    reply.mutable_variable()->set_modify_index(*done);
    if (reply.variable().create_index() == 0) reply.mutable_variable()->set_create_index(*done);
    co_return Outcome<>();
  }
  co_return Error(Code::kTimeout, "the variable was not written: others changed it again and again");
}

VariableEndpoint::Verdict VariableEndpoint::judge(const Order& order, const Call& call,
                                                  schema::VariableWriteReply& reply) {
  using enum Order::Kind;
  const std::string& space = order.variable.namespace_();
  const std::string& path = order.variable.path();
  const Snapshot snapshot = core_.store.snapshot();
  const auto row = find_variable(snapshot, space, path);
  reply.Clear();
  reply.mutable_meta()->set_index(snapshot.index());
  schema::Variable& shown = *reply.mutable_variable();
  shown.set_namespace_(space);
  shown.set_path(path);
  if (order.kind == kRenew || order.kind == kRelease) return judge_holder(order, row, reply);
  if (order.cas && *order.cas != (row ? row->item.modify_index() : 0)) {
    if (row) shown = row->metadata(lock_shown_to(call));
    if (row && call.identity().allows_variable(VariableAccess::kRead, space, path))
      STEPPE_TRY_VOID(open_variable(*core_.keyring, *row, shown));
    return variable_conflict(reply);
  }
  const std::string holder = row ? row->record().lock_id() : std::string();
  if (!holder.empty() && !equal_in_constant_time(holder, order.lock.lock_id())) return variable_conflict(reply);
  // Who believes to hold a lock that has lapsed must not write.
  if (order.kind == kPut && holder.empty() && !order.lock.lock_id().empty()) return variable_conflict(reply);
  if (order.kind != kDelete) {
    STEPPE_TRY_VOID(check_variable_space(snapshot, order.variable, call));
    return judge_put(order, snapshot, reply);
  }
  reply.set_http_status(204);
  if (!row) return std::optional<schema::ItemWrite>();
  schema::ItemWrite write = tables::kVariables.erase(variable_id(space, path));
  write.set_expected_index(row->item.modify_index());
  return std::optional(std::move(write));
}

VariableEndpoint::Verdict VariableEndpoint::judge_holder(const Order& order, const std::optional<VariableRow>& row,
                                                         schema::VariableWriteReply& reply) {
  if (!row) return endpoint::Failure(404, Code::kNotFound, "variable doesn't exist");
  const std::string holder = row->record().lock_id();
  if (holder.empty()) return endpoint::Failure(409, Code::kInvalid, "variable doesn't hold a lock");
  const bool holds = equal_in_constant_time(holder, order.lock.lock_id());
  if (order.kind == Order::Kind::kRenew) {
    if (!holds || !locks_.renew(row->item.id()))
      return endpoint::Failure(409, Code::kInvalid, "attempting to modify locked variable");
    *reply.mutable_variable() = row->metadata(VariableRow::Lock::kShown);
    return std::optional<schema::ItemWrite>();
  }
  if (!holds) return variable_conflict(reply);
  *reply.mutable_variable() = row->metadata(VariableRow::Lock::kHidden);
  return std::optional(without_lock(*row));
}

VariableEndpoint::Verdict VariableEndpoint::judge_put(const Order& order, const Snapshot& snapshot,
                                                      schema::VariableWriteReply& reply) {
  const schema::Variable& sent = order.variable;
  const auto row = find_variable(snapshot, sent.namespace_(), sent.path());
  const schema::VariableRecord before = row ? row->record() : schema::VariableRecord();
  schema::VariableRecord record = order.kind == Order::Kind::kAcquire ? order.lock : before;
  // Clients tell versions apart by this time: it rises whatever the clock does.
  record.set_modify_time(std::max(core_.loop.wall().unix_ns, before.modify_time() + 1));
  record.set_create_time(row ? before.create_time() : record.modify_time());
  *record.mutable_item_times() = before.item_times();
  const std::string id = variable_id(sent.namespace_(), sent.path());
  schema::ItemWrite write;
  if (row && sent.items().empty()) {  // a lock alone leaves the items as they are
    write = with_clear_part(tables::kVariables, row->item, record.SerializeAsString());
  } else {
    // A variable whose key is gone can be replaced, and all its items are then new.
    schema::Variable replaced;
    if (row) (void)open_variable(*core_.keyring, *row, replaced);
    note_item_times(replaced, sent, record);
    if (row) add_missing_checksums(snapshot, *row, replaced);

    schema::VariableItems items;
    *items.mutable_values() = sent.items();
    *items.mutable_given() = model::given_after_write(replaced, sent);
    const Secret clear(items.SerializeAsString());
    STEPPE_TRY(write, core_.keyring->seal_item(tables::kVariables, id, record.SerializeAsString(), clear.reveal()));
  }
  write.set_expected_index(row ? row->item.modify_index() : 0);
  const int64_t growth = std::ssize(write.value()) - (row ? std::ssize(row->item.value()) : 0);
  if (Result<> room = check_room_for_variables(snapshot, sent.namespace_(), core_.settings.region, growth); !room.ok())
    return bad_request(room.error().message());
  schema::Variable& shown = *reply.mutable_variable();
  if (!record.lock_id().empty()) *shown.mutable_lock() = lock_of_record(record);
  shown.set_create_index(row ? row->item.create_index() : 0);
  shown.set_create_time(record.create_time());
  shown.set_modify_time(record.modify_time());
  *shown.mutable_items() = sent.items();
  return std::optional(std::move(write));
}

void VariableEndpoint::add_methods(endpoint::Dispatcher& dispatcher) {
  const LedMethods methods{dispatcher, core_, *this};
  methods.add<Method::kVariablesRead>(&VariableEndpoint::read);
  methods.add<Method::kVariablesList>(&VariableEndpoint::list);
  methods.add<Method::kVariablesWatch>(&VariableEndpoint::watch);
  methods.add<Method::kVariablesApply>(&VariableEndpoint::apply);
  methods.add<Method::kVariablesDelete>(&VariableEndpoint::remove);
}

}  // namespace steppe::server
