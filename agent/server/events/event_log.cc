#include "agent/server/events/event_log.h"

#include <algorithm>
#include <memory_resource>
#include <optional>
#include <ranges>
#include <unordered_set>
#include <utility>

#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/log.pb.h"
#include "agent/schema/node.pb.h"
#include "agent/schema/plan.pb.h"
#include "agent/server/access/acl_records.h"
#include "agent/server/core/stubs.h"
#include "agent/server/services/service_rows.h"
#include "agent/server/tenancy/variable_rules.h"
#include "agent/services/catalog/catalog.h"
#include "agent/state/row_facts.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/rows.h"
#include "init/base/or_default.h"

namespace steppe::server {
namespace {

using state::Change;
using state::Table;

// What the API calls the events of a command; empty for commands that make none.
std::string_view type_of_command(uint32_t log_type) {
  switch (log_type) {
    case schema::LOG_JOB_REGISTER: return "JobRegistered";
    case schema::LOG_JOB_DEREGISTER: return "JobDeregistered";
    case schema::LOG_EVAL_UPSERT: return "EvaluationUpdated";
    case schema::LOG_PLAN_APPLY: return "PlanResult";
    case schema::LOG_ALLOC_CLIENT_UPDATE: return "AllocationUpdated";
    case schema::LOG_ALLOC_DESIRED_TRANSITION: return "AllocationUpdateDesiredStatus";
    case schema::LOG_NODE_REGISTER: return "NodeRegistration";
    case schema::LOG_NODE_DEREGISTER: return "NodeDeregistration";
    case schema::LOG_NODE_STATUS:
    case schema::LOG_NODE_EVENTS: return "NodeStreamEvent";
    case schema::LOG_NODE_DRAIN: return "NodeDrain";
    case schema::LOG_NODE_ELIGIBILITY: return "NodeEligibility";
    case schema::LOG_DEPLOYMENT_STATUS: return "DeploymentStatusUpdate";
    case schema::LOG_DEPLOYMENT_PROMOTE: return "DeploymentPromotion";
    case schema::LOG_DEPLOYMENT_ALLOC_HEALTH: return "DeploymentAllocHealth";
    case schema::LOG_NODE_POOL_UPSERT: return "NodePoolUpserted";
    case schema::LOG_NODE_POOL_DELETE: return "NodePoolDeleted";
    case schema::LOG_GC_REAP: return "JobBatchDeregistered";
    default: return "";
  }
}

struct ItemTopic {
  std::string_view kind, topic, payload_name;
};

constexpr ItemTopic kItemTopics[] = {
    {tables::kAclTokens, "ACLToken", "ACLToken"},
    {tables::kAclPolicies, "ACLPolicy", "ACLPolicy"},
    {tables::kAclRoles, "ACLRole", "ACLRole"},
    {tables::kAuthMethods, "ACLAuthMethod", "AuthMethod"},
    {tables::kBindingRules, "ACLBindingRule", "ACLBindingRule"},
    {tables::kVariables, "Variable", "Metadata"},
    {tables::kServices, "Service", "Service"},
    {tables::kHostVolumes, "HostVolume", "Volume"},
    {tables::kCsiVolumes, "CSIVolume", "Volume"},
};

// Null for the kinds of items that make no events.
const ItemTopic* topic_of_item(std::string_view key) {
  const ItemTopic* found = std::ranges::find(kItemTopics, key.substr(0, key.find('\0')), &ItemTopic::kind);
  return found == std::end(kItemTopics) ? nullptr : found;
}

bool makes_events(const Change& change, uint32_t log_type) {
  const Table table = change.table;
  if (log_type == schema::LOG_ITEMS) return table == Table::kItems && topic_of_item(change.key) != nullptr;
  if (log_type == schema::LOG_GC_REAP) return table == Table::kJobs && change.kind == Change::Kind::kDelete;
  return table == Table::kJobs || table == Table::kEvals || table == Table::kAllocs || table == Table::kDeployments ||
         table == Table::kNodes || table == Table::kNodePools;
}

// One change for each row that makes events, in the order of their last touches.
std::vector<Change> last_touches(const state::Outcome& outcome) {
  const auto hash = [](const Change* change) {
    return std::hash<std::string_view>()(change->key.empty() ? as_text(change->id.bytes) : change->key);
  };
  const auto same_row = [](const Change* a, const Change* b) {
    return a->table == b->table && a->id == b->id && a->key == b->key;
  };
  std::pmr::monotonic_buffer_resource memory;
  std::pmr::unordered_set<const Change*, decltype(hash), decltype(same_row)> seen(outcome.changes.size(), &memory);

  std::vector<Change> last;
  for (const Change& change : outcome.changes | std::views::reverse) {
    if (seen.insert(&change).second && makes_events(change, outcome.log_type)) last.push_back(change);
  }
  std::ranges::reverse(last);
  return last;
}

template <class T>
std::unique_ptr<google::protobuf::Message> own(T message) {
  return std::make_unique<T>(std::move(message));
}

std::optional<StateEvent> job_event(const state::Snapshot& snapshot, const Change& change) {
  const size_t zero = change.key.find('\0');
  const auto view = snapshot.job(change.key.substr(0, zero), change.key.substr(zero + 1));
  if (!view) return std::nullopt;
  return StateEvent{.topic = "Job",
                    .key = std::string(view->id()),
                    .space = std::string(view->ns()),
                    .payload = own(view->decode()),
                    .payload_name = "Job",
                    .deleted = change.kind == Change::Kind::kDelete};
}

std::optional<StateEvent> node_event(const state::Snapshot& snapshot, const Change& change) {
  const auto view = snapshot.node(NodeId(change.id));
  if (!view) return std::nullopt;
  schema::Node node = view->decode();
  show_node(&node);
  return StateEvent{.topic = "Node", .key = change.id.text(), .payload = own(std::move(node)), .payload_name = "Node"};
}

std::optional<StateEvent> alloc_event(const state::Snapshot& snapshot, const Change& change) {
  const auto view = snapshot.alloc(AllocId(change.id));
  if (!view) return std::nullopt;
  schema::Allocation alloc = view->decode(state::WithJob::kNo);
  show_alloc(&alloc);
  return StateEvent{.topic = "Allocation",
                    .key = alloc.id(),
                    .space = alloc.namespace_(),
                    .filter_keys = {alloc.job_id(), alloc.deployment_id()},
                    .payload = own(std::move(alloc)),
                    .payload_name = "Allocation"};
}

std::optional<StateEvent> eval_event(const state::Snapshot& snapshot, const Change& change) {
  const auto view = snapshot.eval(EvalId(change.id));
  if (!view) return std::nullopt;
  schema::Evaluation eval = view->decode();
  return StateEvent{.topic = "Evaluation",
                    .key = eval.id(),
                    .space = eval.namespace_(),
                    .filter_keys = {eval.job_id(), eval.deployment_id()},
                    .payload = own(std::move(eval)),
                    .payload_name = "Evaluation"};
}

std::optional<StateEvent> deployment_event(const state::Snapshot& snapshot, const Change& change) {
  const auto view = snapshot.deployment(DeploymentId(change.id));
  if (!view) return std::nullopt;
  schema::Deployment deployment = view->decode();
  return StateEvent{.topic = "Deployment",
                    .key = deployment.id(),
                    .space = deployment.namespace_(),
                    .filter_keys = {deployment.job_id()},
                    .payload = own(std::move(deployment)),
                    .payload_name = "Deployment"};
}

void show_acl_item(std::string_view kind, const state::ItemView& item, StateEvent& event) {
  if (kind == tables::kAclTokens) {
    auto token = tables::kAclTokens.decode_or_blank(item);
    token.clear_digest();
    event.payload = own(std::move(token));
  } else if (kind == tables::kAclRoles) {
    auto role = tables::kAclRoles.decode_or_blank(item);
    event.filter_keys = {role.name()};
    event.payload = own(std::move(role));
  } else if (kind == tables::kBindingRules) {
    auto rule = tables::kBindingRules.decode_or_blank(item);
    event.filter_keys = {rule.auth_method()};
    event.payload = own(std::move(rule));
  } else if (kind == tables::kAuthMethods) {
    event.payload = own(tables::kAuthMethods.decode_or_blank(item));
  } else {
    event.payload = own(tables::kAclPolicies.decode_or_blank(item));
  }
}

template <class Volume>
StateEvent volume_event(const state::ItemView& item, StateEvent event, std::string_view verb) {
  auto volume = state::ItemTable<Volume>::decode_or_blank(item);
  event.type = std::string(event.topic).append(verb);
  event.key = volume.id();
  event.space = volume.namespace_();
  event.filter_keys = {volume.id(), volume.name(), volume.plugin_id()};
  event.payload = own(std::move(volume));
  return event;
}

std::optional<StateEvent> item_event(const state::Snapshot& snapshot, const Change& change) {
  const ItemTopic& about = *topic_of_item(change.key);
  const auto item = snapshot.item(about.kind, std::string_view(change.key).substr(about.kind.size() + 1));
  if (!item) return std::nullopt;
  const bool deleted = change.kind == Change::Kind::kDelete;
  StateEvent event{.topic = about.topic, .key = std::string(item->id()), .payload_name = about.payload_name};
  if (about.kind == tables::kHostVolumes)
    return volume_event<schema::HostVolume>(*item, std::move(event), deleted ? "Deleted" : "Registered");
  if (about.kind == tables::kCsiVolumes)
    return volume_event<schema::CSIVolume>(*item, std::move(event), deleted ? "Deregistered" : "Registered");
  if (about.kind != tables::kVariables) {
    event.type = std::string(about.topic) + (deleted ? "Deleted" : "Upserted");
    show_acl_item(about.kind, *item, event);
    return event;
  }
  const VariableRow row{*item};
  event.type = "VariableUpdated";
  event.key = row.path();
  event.space = row.space();
  event.payload = own(row.metadata(VariableRow::Lock::kHidden));
  event.deleted = deleted;
  return event;
}

// One row holds all services of an allocation. As in Nomad, only those of the nomad provider make events.
void add_service_events(const EventLog::Entry& entry, const Change& change, std::vector<StateEvent>& events) {
  const std::string_view id = std::string_view(change.key).substr(tables::kServices.name().size() + 1);
  const schema::ServiceSet before = or_default(stored_services(entry.before, id));
  const schema::ServiceSet after = or_default(stored_services(entry.after, id));
  for (const schema::ServiceSet* set : {&before, &after}) {
    for (const schema::ServiceInstance& service : set->services()) {
      const bool stays = std::ranges::contains(after.services(), service.id(), &schema::ServiceInstance::id);
      if (service.provider() != "nomad" || (set == &before && stays)) continue;
      events.push_back({.topic = "Service",
                        .key = service.id(),
                        .space = set->namespace_(),
                        .filter_keys = {set->job_id(), service.name()},
                        .payload = own(catalog::Endpoint{set, &service}.registration()),
                        .payload_name = "Service",
                        .type = stays ? "ServiceRegistration" : "ServiceDeregistration"});
    }
  }
}

std::optional<StateEvent> event_of(const EventLog::Entry& entry, const Change& change) {
  const bool deleted = change.kind == Change::Kind::kDelete;
  const state::Snapshot& snapshot = deleted ? entry.before : entry.after;
  switch (change.table) {
    case Table::kJobs: return job_event(snapshot, change);
    case Table::kNodes: return node_event(snapshot, change);
    case Table::kEvals: return deleted ? std::nullopt : eval_event(snapshot, change);
    case Table::kAllocs: return deleted ? std::nullopt : alloc_event(snapshot, change);
    case Table::kDeployments: return deleted ? std::nullopt : deployment_event(snapshot, change);
    case Table::kItems: return item_event(snapshot, change);
    case Table::kNodePools: {
      auto pool = snapshot.node_pool(change.key);
      if (!pool) return std::nullopt;
      return StateEvent{
          .topic = "NodePool", .key = change.key, .payload = own(*std::move(pool)), .payload_name = "NodePool"};
    }
    default: return std::nullopt;
  }
}

}  // namespace

void EventLog::applied(const state::Snapshot& before, const state::Snapshot& after, const state::Outcome& outcome) {
  if (outcome.log_type == schema::LOG_RESTORE) {  // all has changed: whoever follows reads the state, and begins anew
    entries_.clear();
    dropped_ = outcome.index;
    grown_.pulse();
    return;
  }
  const std::string_view type = type_of_command(outcome.log_type);
  if (type.empty() && outcome.log_type != schema::LOG_ITEMS) return;
  auto entry = std::make_shared<Entry>(Entry{.index = outcome.index, .type = type});
  entry->changes = last_touches(outcome);
  if (entry->changes.empty()) return;

  std::vector<AllocId> allocs;
  for (const Change& change : entry->changes) {
    if (change.table == Table::kAllocs) allocs.emplace_back(change.id);
  }
  entry->before = state::with_only_allocs(before, {});
  entry->after = state::with_only_allocs(after, allocs);
  entries_.push_back(std::move(entry));
  if (entries_.size() > kept_) {
    dropped_ = entries_.front()->index;
    entries_.pop_front();
  }
  grown_.pulse();
}

std::shared_ptr<const EventLog::Entry> EventLog::next(uint64_t from_index, bool& gap) const {
  gap = dropped_ != 0 && from_index <= dropped_;
  const auto at = std::ranges::lower_bound(entries_, from_index, {}, [](const auto& entry) { return entry->index; });
  return at == entries_.end() ? nullptr : *at;
}

std::vector<StateEvent> events_of(const EventLog::Entry& entry, AllocEvents allocs) {
  std::vector<StateEvent> events;
  for (const Change& change : entry.changes) {
    if (change.table == Table::kAllocs && allocs == AllocEvents::kLeftOut) continue;
    if (change.table == Table::kItems && state::kind_of_item(change.key) == tables::kServices)
      add_service_events(entry, change, events);
    else if (std::optional<StateEvent> event = event_of(entry, change)) events.push_back(*std::move(event));
  }
  return events;
}

}  // namespace steppe::server
