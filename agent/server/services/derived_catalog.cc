#include "agent/server/services/derived_catalog.h"

#include <google/protobuf/util/message_differencer.h>

#include <format>
#include <ranges>

#include "agent/schema/job.pb.h"
#include "agent/schema/log.pb.h"
#include "agent/schema/node.pb.h"
#include "agent/server/keyring/keyring.h"
#include "agent/server/services/agent_services.h"
#include "agent/server/services/service_rows.h"
#include "agent/server/services/withdrawals.h"
#include "agent/services/catalog/node_checks.h"
#include "agent/state/tables/tables.h"
#include "init/base/text.h"

namespace steppe::server {
namespace {

constexpr size_t kFewestChangesKept = 1000, kMostChangesKept = 20'000;

// Consul's limits. Every node has a copy of the metadata of all.
constexpr size_t kMostNodeMeta = 64, kLongestMetaKey = 128, kLongestMetaValue = 512;

schema::ServiceSet set_of_node(const state::Snapshot& snapshot, const state::NodeView& view, const schema::Node& node) {
  schema::ServiceSet set;
  set.set_node_id(view.id().text());
  set.set_id(catalog::node_set_id(set.node_id()));
  set.set_node_name(node.name());
  set.set_datacenter(node.datacenter());
  const auto address = node.attributes().find("unique.network.ip-address");
  if (address != node.attributes().end()) set.set_node_address(address->second);
  set.set_create_index(view.create_index());
  set.set_modify_index(view.create_index());

  // In order, so that all servers keep the same ones.
  for (const auto& [key, value] : std::map<std::string, std::string>(node.meta().begin(), node.meta().end())) {
    if (set.node_meta().size() < kMostNodeMeta && key.size() <= kLongestMetaKey && value.size() <= kLongestMetaValue)
      (*set.mutable_node_meta())[key] = value;
  }

  const auto checks = stored_services(snapshot, catalog::node_checks_id(set.node_id()));
  if (checks && !checks->services().empty()) *set.mutable_node_checks() = checks->services(0).checks();
  return set;
}

}  // namespace

std::vector<std::string> set_ids_of_node(const state::Snapshot& snapshot, const NodeId& node) {
  const std::vector<state::AllocView> allocs = snapshot.allocs_by_node(node);
  std::vector<std::string> ids;
  ids.reserve(allocs.size());
  for (const state::AllocView& alloc : allocs) ids.push_back(alloc.id().text());

  const std::string own = catalog::node_set_id(node.text());
  snapshot.each_item(tables::kServices, own, state::Order::kForward, [&](const state::ItemView& item) {
    if (item.id().starts_with(own)) ids.emplace_back(item.id());
    return item.id().starts_with(own);
  });
  return ids;
}

bool outlasts_disconnect(const state::Snapshot& snapshot, const std::string& id) {
  const Result<AllocId> alloc_id = AllocId::parse(id);
  const auto alloc = alloc_id.ok() ? snapshot.alloc(*alloc_id) : std::nullopt;
  if (!alloc) return false;

  const schema::Job job = alloc->job().decode();
  return std::ranges::any_of(job.task_groups(), [&](const schema::TaskGroup& group) {
    return group.name() == alloc->task_group() && group.disconnect().has_replace() && !group.disconnect().replace();
  });
}

bool DerivedCatalog::replace(const std::string& id, std::optional<schema::ServiceSet> set, uint64_t index) {
  const schema::ServiceSet* old = catalog_.find(id);
  if (old == nullptr && !set) return false;
  const bool same = old != nullptr && set && google::protobuf::util::MessageDifferencer::Equals(*old, *set);
  if (same && set->node_id() != changed_node_) return false;

  touched_.emplace_back();
  for (const schema::ServiceSet* one : {old, set ? static_cast<const schema::ServiceSet*>(&*set) : nullptr}) {
    if (one == nullptr) continue;
    touched_.push_back(catalog::node_set_id(one->node_id()));
    for (const schema::ServiceInstance& service : one->services()) touched_.push_back(lower(service.name()));
  }
  if (set) catalog_.put(*std::move(set), index);
  else catalog_.remove(id, index);
  changes_.emplace_back(index, id);

  // A node that is further behind reads the whole catalogue, which costs it no more.
  while (changes_.size() > std::clamp(2 * catalog_.sets().size(), kFewestChangesKept, kMostChangesKept)) {
    known_since_ = changes_.front().first;
    changes_.pop_front();
  }
  return true;
}

void DerivedCatalog::derive_services(const state::Snapshot& snapshot, const std::string& id) {
  std::optional<schema::ServiceSet> set = stored_services(snapshot, id);
  if (set && id == catalog::node_checks_id(set->node_id())) return;

  const schema::ServiceSet* node = set ? catalog_.find(catalog::node_set_id(set->node_id())) : nullptr;
  const bool cut_off = node != nullptr && disconnected_.contains(node->node_id());
  if (node == nullptr || !has_owner(snapshot, id) || (cut_off && !outlasts_disconnect(snapshot, id))) {
    set.reset();
  } else {
    set->set_node_name(node->node_name());
    set->set_node_address(node->node_address());
    catalog::inherit_checks(*node, *set);
    drop_withdrawn(snapshot, *set);
    if (set->services().empty()) set.reset();
  }
  replace(id, std::move(set), snapshot.index());
}

void DerivedCatalog::derive_node(const state::Snapshot& snapshot, const NodeId& id) {
  const std::string own = catalog::node_set_id(id.text());
  const auto node = snapshot.node(id);
  const bool cut_off = node && node->status() == state::NodeStatus::kDisconnected;

  // A node that registers again is `initializing` for a moment, and its tasks run on.
  std::optional<schema::ServiceSet> set, agent;
  if (node && node->status() != state::NodeStatus::kDown) {
    const schema::Node whole = node->decode();
    set = set_of_node(snapshot, *node, whole);
    set->set_disconnected(cut_off);
    if (!cut_off && !whole.http_addr().empty()) agent = services_of_client(*set, whole.http_addr());
  }

  const bool link_changed = cut_off ? disconnected_.insert(id.text()).second : disconnected_.erase(id.text()) != 0;
  const bool changed = replace(own, std::move(set), snapshot.index());
  if (changed) changed_node_ = id.text();
  replace(std::string(kAgentSetPrefix) + id.text(), std::move(agent), snapshot.index());
  if (!changed && !link_changed) return;

  for (const std::string& set_id : set_ids_of_node(snapshot, id)) derive_services(snapshot, set_id);
  derive_servers(snapshot.index());
  changed_node_.clear();
}

void DerivedCatalog::derive_servers(uint64_t index) {
  for (const ServerInfo& server : servers_) {
    const schema::ServiceSet set = services_of_server(server, catalog_.node_named(server.name));
    replace(set.id(), set, index);
  }
}

void DerivedCatalog::read_servers(const state::Snapshot& snapshot) {
  for (const ServerInfo& old : std::exchange(servers_, stored_servers(snapshot))) {
    if (find_server(servers_, old.id) == nullptr)
      replace(std::string(kServerSetPrefix) + old.id, std::nullopt, snapshot.index());
  }
  derive_servers(snapshot.index());
}

void DerivedCatalog::derive_report(const state::Snapshot& snapshot, const std::string& id) {
  const std::vector<std::string_view> parts = split(id, '/');
  const Result<NodeId> node = NodeId::parse(parts.size() > 1 ? parts[1] : "");
  if (node.ok() && id == catalog::node_checks_id(node->text())) derive_node(snapshot, *node);
  else derive_services(snapshot, id);
}

DerivedCatalog::Sources DerivedCatalog::sources_of(const state::Snapshot& snapshot) {
  return {snapshot.table_index(state::Table::kNodes), snapshot.table_index(state::Table::kAllocs),
          snapshot.item_index(tables::kServices),     snapshot.item_index(tables::kServers),
          snapshot.item_index(tables::kClusterFacts), snapshot.restored_index(),
          snapshot.item_index(tables::kIntentions),   snapshot.item_index(tables::kWithdrawnServices)};
}

const catalog::Catalog& DerivedCatalog::at(const state::Snapshot& snapshot) {
  state_index_ = snapshot.index();
  if (sources_ == sources_of(snapshot)) return catalog_;
  catalog_ = {};
  disconnected_.clear();
  servers_.clear();
  catalog_.raise_index(snapshot.index());
  snapshot.each_node({}, state::Order::kForward, [&](const state::NodeView& node) {
    derive_node(snapshot, node.id());
    return true;
  });
  read_servers(snapshot);
  changes_.clear();
  touched_.clear();
  known_since_ = snapshot.index();
  sources_ = sources_of(snapshot);
  const auto cluster = snapshot.item(tables::kClusterRecord, "cluster");
  history_ = std::format("{:x}.{}", crc32c(as_bytes(cluster ? cluster->value() : "")), snapshot.restored_index());
  return catalog_;
}

std::vector<std::string> DerivedCatalog::applied(const state::Snapshot& before, const state::Snapshot& after,
                                                 const state::Outcome& outcome) {
  // Whatever replaces the state wakes all who wait.
  if (!sources_ || sources_ != sources_of(before) || outcome.log_type == schema::LOG_RESTORE) {
    sources_.reset();
    return {};
  }
  sources_ = sources_of(after);
  const bool any = after.item_index(tables::kServices) != 0;
  for (const state::Change& change : outcome.changes) {
    if (change.table == state::Table::kNodes) derive_node(after, NodeId(change.id));
    if (change.table == state::Table::kAllocs && any) {
      const std::string id = change.id.text();
      if (!after.item(tables::kServices, id)) continue;
      const schema::ServiceSet* listed = catalog_.find(id);
      if (listed == nullptr || !has_owner(after, id) || disconnected_.contains(listed->node_id()))
        derive_services(after, id);
    }
    if (change.table != state::Table::kItems) continue;
    const std::string_view kind = state::kind_of_item(change.key);
    const std::string id = change.key.substr(kind.size() + 1);
    if ((kind == tables::kServices || kind == tables::kWithdrawnServices) && !id.empty()) derive_report(after, id);
    if (kind == tables::kServers) read_servers(after);
    if (kind == tables::kClusterFacts) sources_.reset();
    if (kind == tables::kServers || kind == tables::kClusterFacts || kind == tables::kIntentions ||
        kind == tables::kConnectAuthority) {
      catalog_.raise_index(after.index());
      touched_.emplace_back();
    }
  }
  return std::exchange(touched_, {});
}

std::optional<std::set<std::string>> DerivedCatalog::changed_since(uint64_t index) const {
  if (index < known_since_ || index > state_index_) return std::nullopt;
  std::set<std::string> out;
  for (const auto& [at, id] : changes_ | std::views::reverse) {
    if (at <= index) break;
    out.insert(id);
  }
  return out;
}

}  // namespace steppe::server
