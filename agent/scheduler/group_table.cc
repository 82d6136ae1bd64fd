#include "agent/scheduler/group_table.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <format>
#include <memory>

#include "agent/model/fit.h"
#include "agent/model/floating/own_ports.h"
#include "agent/model/interpolate.h"
#include "agent/scheduler/hardware/task_hardware.h"
#include "agent/scheduler/holders/file_holders.h"
#include "agent/scheduler/home_rule.h"
#include "agent/state/encoding/carried_scores.h"
#include "init/base/assert.h"

namespace steppe::scheduler {
namespace {

constexpr size_t kScoresKept = 5;  // node score records in an alloc's metrics

schema::AllocMetric metric_of(const FilterCounts& counts) {
  schema::AllocMetric out;
  out.set_nodes_evaluated(counts.evaluated);
  out.set_nodes_filtered(counts.filtered);
  out.set_nodes_in_pool(counts.in_pool);
  for (const auto& [name, n] : counts.available) (*out.mutable_nodes_available())[name] = n;
  for (const auto& [name, n] : counts.by_class) (*out.mutable_class_filtered())[name] = n;
  for (const auto& [name, n] : counts.by_constraint) (*out.mutable_constraint_filtered())[name] = n;
  return out;
}

schema::AllocatedResources plain_resources(const GroupAsk& ask, bool oversubscription) {
  schema::AllocatedResources out;
  for (const auto& task : ask.group->tasks()) {
    auto& allocated = (*out.mutable_tasks())[task.name()];
    const schema::Resources& asked = task.resources();
    if (asked.cores() == 0) allocated.mutable_cpu()->set_cpu_shares(asked.cpu());
    allocated.mutable_memory()->set_memory_mb(memory_taken_mb(asked));
    const int64_t most = asked.memory_max_mb();
    if (oversubscription) allocated.mutable_memory()->set_memory_max_mb(most > 0 ? most + asked.secrets_mb() : most);
    auto& lifecycle = (*out.mutable_task_lifecycles())[task.name()];
    if (task.has_lifecycle()) lifecycle = task.lifecycle();
  }
  out.mutable_shared()->set_disk_mb(ask.disk_mb);
  return out;
}

// The network as the alloc gets it: what was asked for, with values in place of wishes.
schema::NetworkResource granted_network(const schema::NetworkResource& ask, const PortLedger& ledger,
                                        const std::vector<schema::AllocatedPortMapping>& ports) {
  schema::NetworkResource out = ask;
  out.clear_reserved_ports();
  out.clear_dynamic_ports();
  if (ask.mode().empty() || ask.mode() == "host") {
    out.set_ip(ledger.default_address());
  }
  for (const auto& port : ports) {
    const bool fixed = std::ranges::any_of(ask.reserved_ports(),
                                           [&](const schema::Port& p) { return p.label() == port.label(); });
    const auto& wishes = fixed ? ask.reserved_ports() : ask.dynamic_ports();
    schema::Port granted;
    for (const auto& wish : wishes) {
      if (wish.label() == port.label()) granted = wish;
    }
    granted.set_value(port.value());
    granted.set_to(port.to());
    *(fixed ? out.add_reserved_ports() : out.add_dynamic_ports()) = granted;
  }
  return out;
}

struct NodeRoom {
  uint32_t ordinal;
  int32_t cpu_total, memory_total, disk_total;
  int32_t cpu_used, memory_used, disk_used;
};

// The columns are read in their own order, and the rows shuffled afterwards: read at random, each of a node's nine
// cells misses the cache. The columns have 32 bits, and a plan adds only what fits into them.
std::vector<NodeRoom> shuffled_rooms(Proposed& proposed, const std::vector<uint32_t>& ordinals, uint64_t seed) {
  const auto narrow = [](int64_t amount) { return static_cast<int32_t>(amount); };
  std::vector<NodeRoom> rooms(ordinals.size());
  for (size_t i = 0; i < rooms.size(); ++i) {
    const Cluster::Room total = proposed.cluster().capacity(ordinals[i]), used = proposed.used(ordinals[i]);
    rooms[i] = {ordinals[i],      narrow(total.cpu),   narrow(total.memory), narrow(total.disk),
                narrow(used.cpu), narrow(used.memory), narrow(used.disk)};
  }
  SeededRng rng(seed);
  for (size_t i = rooms.size(); i > 1; --i) {
    // Rng::below() without its division, for a bias of i in 2^64.
    const auto other = static_cast<size_t>(static_cast<unsigned __int128>(rng.next()) * i >> 64);
    std::swap(rooms[i - 1], rooms[other]);
  }
  return rooms;
}

// Such a refusal is about one allocation's name, and not about the node's room.
bool is_data_refusal(std::string_view refusal) {
  return refusal == kNotAtHome || refusal == kOutdatedCopy || refusal == kNotTogether || refusal == kBelowFloor ||
         is_volume_refusal(refusal);
}

bool is_unique(const schema::Affinity& affinity) {
  return model::is_unique_target(affinity.l_target()) || model::is_unique_target(affinity.r_target());
}

schema::Constraint as_constraint(const schema::Affinity& affinity) {
  schema::Constraint constraint;
  constraint.set_l_target(affinity.l_target());
  constraint.set_r_target(affinity.r_target());
  constraint.set_operand(affinity.operand());
  return constraint;
}

}  // namespace

PropertyReader::PropertyReader(Cluster& cluster, std::string target)
    : cluster_(cluster), target_(std::move(target)), unique_(model::is_unique_target(target_)) {}

std::optional<std::string> PropertyReader::value(uint32_t ordinal) {
  const uint32_t trait = cluster_.trait(ordinal);
  if (!unique_) {
    if (const auto it = by_trait_.find(trait); it != by_trait_.end()) return it->second;
  }
  std::optional<std::string> out;
  if (const auto found = cluster_.resolve(ordinal, target_)) out = std::string(*found);
  if (!unique_) by_trait_[trait] = out;
  return out;
}

GroupTable::GroupTable(Proposed& proposed, model::ConstraintChecker& checker, const GroupAsk& ask,
                       const PlacementRules& rules, const std::vector<JobMember>& members, uint64_t seed)
    : proposed_(proposed),
      checker_(checker),
      ask_(ask),
      rules_(rules),
      feasible_(find_feasible(proposed.cluster(), checker, ask)),
      table_({.memory_mb = static_cast<double>(ask.memory_mb),
              .disk_mb = static_cast<double>(ask.disk_mb),
              .desired_count = std::max<int64_t>(ask.group->count(), 1),
              .algorithm = rules.algorithm}),
      base_metric_(metric_of(feasible_.counts)),
      plain_resources_(plain_resources(ask, rules.memory_oversubscription)) {
  for (const auto& property : ask_.distinct_properties) {
    properties_.push_back({PropertyReader(proposed_.cluster(), property.attribute), property.limit, property.job_wide,
                           distinct_property_text(property), {}, {}});
  }
  add_affinities();
  add_spreads();
  add_members(members);
  add_candidates(seed);
  table_.seal();
  find_file_holders();
  if (ask_.distinct_hosts.job || ask_.distinct_hosts.group || !properties_.empty()) {
    for (uint32_t position = 0; position < table_.size(); ++position) refresh_refusal(position);
  }
  refresh_spreads();
}

void GroupTable::add_affinities() {
  if (ask_.affinities.empty()) return;
  Cluster& cluster = proposed_.cluster();
  affinity_by_trait_.resize(cluster.columns().trait_limit());
  for (const auto* affinity : ask_.affinities) {
    const auto weight = static_cast<double>(affinity->weight());
    affinity_weights_ += std::abs(weight);
    if (!is_unique(*affinity)) continue;
    unique_affinities_.emplace_back(cluster.meeting(checker_, as_constraint(*affinity)), weight);
  }
}

void GroupTable::add_spreads() {
  double weights = 0;
  for (const auto* spread : ask_.spreads) weights += static_cast<double>(spread->weight());
  for (const auto* spread : ask_.spreads) {
    spreads_.push_back({PropertyReader(proposed_.cluster(), spread->attribute()),
                        SpreadCounter(*spread, weights, std::max<int64_t>(ask_.group->count(), 1))});
  }
}

void GroupTable::add_members(const std::vector<JobMember>& members) {
  for (const JobMember& member : members) {
    const bool same_group = member.group == ask_.group->name();
    ++job_members_[member.ordinal];
    if (same_group) ++group_members_[member.ordinal];
    for (Property& property : properties_) {
      if (!property.job_wide && !same_group) continue;
      if (const auto value = property.reader.value(member.ordinal)) ++property.used[*value];
    }
    if (!same_group) continue;
    for (Spreading& spreading : spreads_) {
      spreading.counter.add(spreading.counter.intern(spreading.reader.value(member.ordinal)), 1);
    }
  }
}

double GroupTable::affinity_on(uint32_t ordinal) {
  const uint32_t trait = proposed_.cluster().trait(ordinal);
  std::optional<double>& of_trait = affinity_by_trait_[trait];
  if (!of_trait) {
    of_trait = 0;
    for (const auto* affinity : ask_.affinities) {
      if (!is_unique(*affinity) && checker_.check(as_constraint(*affinity), proposed_.cluster().alike(ordinal)))
        *of_trait += static_cast<double>(affinity->weight());
    }
  }
  double matched = *of_trait;
  for (const auto& [nodes, weight] : unique_affinities_) matched += nodes.contains(ordinal) ? weight : 0;
  return affinity_weights_ > 0 ? matched / affinity_weights_ : 0.0;
}

double GroupTable::cpu_ask_on(uint32_t ordinal) {
  const uint32_t trait = proposed_.cluster().trait(ordinal);
  auto it = cpu_ask_by_trait_.find(trait);
  if (it == cpu_ask_by_trait_.end()) {
    const double speed = CoreLedger(proposed_.cluster().node(ordinal)).mean_mhz();
    it = cpu_ask_by_trait_.emplace(trait, static_cast<double>(ask_.cpu_mhz) + speed * static_cast<double>(ask_.cores)).first;
  }
  return it->second;
}

uint32_t GroupTable::bucket_of(uint32_t ordinal) {
  std::vector<uint32_t> values;
  for (Spreading& spreading : spreads_) values.push_back(spreading.counter.intern(spreading.reader.value(ordinal)));
  const auto [it, added] = bucket_ids_.try_emplace(values, static_cast<uint32_t>(buckets_.size()));
  if (added) buckets_.push_back(values);
  return it->second;
}

// All but the node and its room.
Candidate GroupTable::candidate_of(uint32_t ordinal) {
  Candidate out;
  out.cpu_ask = ask_.cores == 0 ? static_cast<double>(ask_.cpu_mhz) : cpu_ask_on(ordinal);
  if (!ask_.affinities.empty()) {
    out.fixed_sum += affinity_on(ordinal);
    ++out.fixed_count;
  }
  if (!ask_.device_tasks.empty() && ask_.has_device_affinities()) {
    double matched = 0, total = 0;
    for (const schema::Task* task : ask_.device_tasks) {
      const auto pick = proposed_.ledger(ordinal).devices.pick(checker_, *task, ask_.gpu_use);
      matched += pick.matched_weight;
      total += pick.total_weight;
    }
    if (total > 0) {
      out.fixed_sum += matched / total;
      ++out.fixed_count;
    }
  }
  if (const auto it = group_members_.find(ordinal); it != group_members_.end()) {
    out.collisions = static_cast<uint32_t>(std::max<int64_t>(it->second, 0));
  }
  if (!spreads_.empty()) out.bucket = bucket_of(ordinal);
  return out;
}

void GroupTable::add_candidates(uint64_t seed) {
  // Equal scores go to the node that comes first: the order is drawn anew for every evaluation, so that evaluations that run at the
  // same time do not all want the same node.
  const std::vector<NodeRoom> order = shuffled_rooms(proposed_, feasible_.nodes, seed);
  table_.reserve(order.size());
  positions_.assign(proposed_.cluster().limit(), CandidateTable::kNone);
  const bool by_room_alone = ask_.cores == 0 && ask_.affinities.empty() && !ask_.has_device_affinities() &&
                             group_members_.empty() && spreads_.empty();
  Candidate candidate{.cpu_ask = static_cast<double>(ask_.cpu_mhz)};
  for (const NodeRoom& room : order) {
    const uint32_t ordinal = room.ordinal;
    positions_[ordinal] = static_cast<uint32_t>(table_.size());
    if (!by_room_alone) candidate = candidate_of(ordinal);
    candidate.node = ordinal;
    candidate.cpu_total = room.cpu_total;
    candidate.memory_total = room.memory_total;
    candidate.disk_total = room.disk_total;
    candidate.cpu_used = room.cpu_used;
    candidate.memory_used = room.memory_used;
    candidate.disk_used = room.disk_used;
    table_.add(candidate);
    for (Property& property : properties_) property.of_position.push_back(property.reader.value(ordinal));
  }
}

void GroupTable::refresh_spreads() {
  if (spreads_.empty()) return;
  std::vector<std::vector<double>> gains(spreads_.size());
  for (size_t s = 0; s < spreads_.size(); ++s) spreads_[s].counter.gains(gains[s]);
  std::vector<double> boosts(std::max<size_t>(buckets_.size(), 1), 0.0);
  for (size_t b = 0; b < buckets_.size(); ++b) {
    for (size_t s = 0; s < spreads_.size(); ++s) boosts[b] += gains[s][buckets_[b][s]];
  }
  table_.set_boosts(boosts);
}

std::string GroupTable::distinct_refusal(uint32_t position) const {
  const uint32_t ordinal = table_.node(position);
  const auto count = [&](const std::map<uint32_t, int64_t>& members) {
    const auto it = members.find(ordinal);
    return it == members.end() ? int64_t{0} : it->second;
  };
  if (ask_.distinct_hosts.job && count(job_members_) > 0) return kDistinctHosts;
  if (ask_.distinct_hosts.group && count(group_members_) > 0) return kDistinctHosts;
  for (const Property& property : properties_) {
    const auto& value = property.of_position[position];
    if (!value) return property.name;
    const auto it = property.used.find(*value);
    if (it != property.used.end() && it->second >= static_cast<int64_t>(property.limit)) return property.name;
  }
  return {};
}

void GroupTable::refresh_refusal(uint32_t position) {
  if (!ask_.distinct_hosts.job && !ask_.distinct_hosts.group && properties_.empty() && ledger_refusals_.empty()) {
    table_.set_refused(position, false);
    return;
  }
  table_.set_refused(position, ledger_refusals_.contains(position) || !distinct_refusal(position).empty());
}

void GroupTable::touch(uint32_t ordinal, int64_t job_members, int64_t group_members) {
  volumes_.forget();
  if (job_members != 0) job_members_[ordinal] += job_members;
  if (group_members != 0) group_members_[ordinal] += group_members;
  for (Property& property : properties_) {
    const int64_t change = property.job_wide ? job_members : group_members;
    if (change == 0) continue;
    if (const auto value = property.reader.value(ordinal)) property.used[*value] += change;
    // The limit of a value binds every node that has it.
    for (uint32_t position = 0; position < table_.size(); ++position) refresh_refusal(position);
  }
  if (group_members != 0 && !spreads_.empty()) {
    for (Spreading& spreading : spreads_) {
      spreading.counter.add(spreading.counter.intern(spreading.reader.value(ordinal)), group_members);
    }
    refresh_spreads();
  }
  if (!knows(ordinal)) return;
  const uint32_t position = positions_[ordinal];
  const Cluster::Room used = proposed_.used(ordinal);
  table_.set_used(position, static_cast<double>(used.cpu), static_cast<double>(used.memory),
                  static_cast<double>(used.disk));
  if (group_members != 0) {
    table_.set_collisions(position, static_cast<uint32_t>(std::max<int64_t>(group_members_[ordinal], 0)));
  }
  ledger_refusals_.erase(position);
  refresh_refusal(position);
}

// As with the group's, the first network of a task is the one that counts.
std::string GroupTable::assign_task_ports(const PortLedger& ports, Rng& rng, Chosen& out) {
  PortLedger books = ports;
  books.hold(out.resources);  // the group's own
  for (const schema::Task* task : ask_.port_tasks) {
    const schema::NetworkResource& wanted = task->resources().networks(0);
    const auto offer = books.offer(wanted, rng);
    if (!offer.ok()) return kNetworkRefusal + offer.refusal;
    schema::AllocatedResources taken;
    schema::NetworkResource& granted = *(*taken.mutable_tasks())[task->name()].add_networks();
    granted = granted_network(wanted, books, offer.ports);
    granted.set_ip(offer.ports.front().host_ip());
    books.hold(taken);
    *(*out.resources.mutable_tasks())[task->name()].add_networks() = granted;
  }
  return {};
}

bool GroupTable::assign_tasks(NodeLedger& ledger, Chosen& out, std::string& refusal) {
  DeviceLedger devices = ledger.devices;
  CoreLedger cores = ledger.cores;
  for (const auto& task : ask_.group->tasks()) {
    refusal = assign_hardware(checker_, task, ask_.gpu_use, cores, devices, (*out.resources.mutable_tasks())[task.name()]);
    if (!refusal.empty()) return false;
  }
  return true;
}

std::string GroupTable::assign(uint32_t ordinal, const Request& request, Rng& rng, NodeLedger* ledger, Chosen& out) {
  out.ordinal = ordinal;
  out.resources = plain_resources_;
  if (request.home != nullptr && !request.home->allows(proposed_.cluster().columns().id(ordinal).text()))
    return std::string(request.home->for_others ? kNotTogether : request.home->binding ? kNotAtHome : kOutdatedCopy);
  if (const auto only = feasible_.replacements.find(ordinal);
      only != feasible_.replacements.end() && !only->second.contains(request.alloc_name))
    return kBelowFloor;
  if (std::string refusal = volumes_.refusal(ordinal, request.alloc_name); !refusal.empty()) return refusal;
  if (ask_.needs_ledger()) {
    NodeLedger& books = ledger != nullptr ? *ledger : proposed_.ledger(ordinal);
    if (ask_.has_ports()) {
      // UPGRADE-FROM(0.3.0): on its agents, the ports of a floating address are the node's.
      const bool is_old = ask_.network_on_node && !proposed_.cluster().node(ordinal).attributes().contains(model::kOwnPortsAttribute);
      const schema::NetworkResource& network = is_old ? ask_.group->networks(0) : *ask_.network;
      const auto offer = books.ports.offer(network, rng);
      if (!offer.ok()) return kNetworkRefusal + offer.refusal;
      auto& shared = *out.resources.mutable_shared();
      *shared.add_networks() = granted_network(network, books.ports, offer.ports);
      for (const auto& port : offer.ports) *shared.add_ports() = port;
    }
    if (!ask_.port_tasks.empty()) {
      if (std::string refusal = assign_task_ports(books.ports, rng, out); !refusal.empty()) return refusal;
    }
    std::string refusal;
    if (!assign_tasks(books, out, refusal)) return refusal;
  }
  if (ask_.network != nullptr && !ask_.has_ports()) {
    *out.resources.mutable_shared()->add_networks() = *ask_.network;
  }
  if (ask_.cores > 0) {
    const model::FlatResources flat = model::alloc_resources(out.resources);
    out.takes = {flat.cpu_shares, flat.memory_mb, flat.disk_mb};
  } else {
    out.takes = {ask_.cpu_mhz, ask_.memory_mb, ask_.disk_mb};
  }
  return {};
}

void GroupTable::describe(uint32_t position, Chosen& out) const {
  out.metrics = base_metric_;
  std::vector<uint32_t> best;
  table_.top(kScoresKept, best);
  if (std::ranges::find(best, position) == best.end()) {
    if (best.size() == kScoresKept) best.pop_back();
    best.push_back(position);
  }
  Cluster& cluster = proposed_.cluster();
  std::string packed;
  for (const uint32_t p : best) {
    using enum state::ScoreName;
    const CandidateTable::Parts parts = table_.explain(p);
    const std::array<state::NamedScore, 5> scores{
        {{kSpread, parts.boost}, {kBinpack, parts.fit}, {kAntiAffinity, parts.anti_affinity}, {kAffinity, parts.fixed}, {kReschedulePenalty, parts.penalty}}};
    state::add_node_scores(cluster.columns().id(table_.node(p)), parts.final, std::span(scores).subspan(parts.boost != 0 ? 0 : 1), packed);
  }
  state::carry_scores(packed, out.metrics);
}

void GroupTable::find_file_holders() {
  if (rules_.file_holders == nullptr) return;
  for (const auto& [node, bytes] : rules_.file_holders->bytes_held(*ask_.job, *ask_.group)) {
    const auto ordinal = proposed_.cluster().columns().ordinal(node);
    if (ordinal && knows(*ordinal)) file_holders_.emplace_back(positions_[*ordinal], bytes);
  }
  std::ranges::sort(file_holders_);
}

// The files count only against bin packing. A holder that spreads, affinities or a failure speak against is passed over.
uint32_t GroupTable::best_with_files() const {
  const uint32_t best = table_.best();
  if (best == CandidateTable::kNone || file_holders_.empty()) return best;

  const CandidateTable::Parts least = table_.explain(best);
  const auto is_as_good = [&](uint32_t position) {
    const CandidateTable::Parts parts = table_.explain(position);
    return parts.boost >= least.boost && parts.fixed >= least.fixed && parts.penalty >= least.penalty &&
           (rules_.algorithm == Algorithm::kBinpack || parts.fit >= least.fit);
  };

  uint32_t chosen = best;
  const auto own = std::ranges::lower_bound(file_holders_, std::pair(best, uint64_t{0}));
  uint64_t most = own != file_holders_.end() && own->first == best ? own->second : 0;
  for (const auto& [position, bytes] : file_holders_) {
    if (table_.score(position) == CandidateTable::kNoFit || table_.collisions(position) > table_.collisions(best))
      continue;
    if (std::pair(bytes, table_.score(position)) <= std::pair(most, table_.score(chosen))) continue;
    if (!is_as_good(position)) continue;
    chosen = position;
    most = bytes;
  }
  return chosen;
}

std::optional<Chosen> GroupTable::select(const Request& request, Rng& rng) {
  std::vector<uint32_t> penalised;
  for (const std::string& id : request.penalised) {
    const auto node = NodeId::parse(id);
    const auto ordinal = node.ok() ? proposed_.cluster().columns().ordinal(*node) : std::nullopt;
    if (!ordinal || !knows(*ordinal)) continue;
    penalised.push_back(positions_.at(*ordinal));
    table_.set_penalty(penalised.back(), -1.0);
  }
  for (const uint32_t position : std::exchange(refused_by_name_, {})) {
    ledger_refusals_.erase(position);
    refresh_refusal(position);
  }
  std::optional<Chosen> found;
  const auto attempt = [&](uint32_t position) {
    Chosen chosen;
    const std::string refusal = assign(table_.node(position), request, rng, nullptr, chosen);
    if (refusal.empty()) {
      describe(position, chosen);
      found = std::move(chosen);
      return;
    }
    ledger_refusals_[position] = refusal;
    table_.set_refused(position, true);
    if (is_data_refusal(refusal)) refused_by_name_.push_back(position);
  };
  if (request.preferred && knows(*request.preferred)) {
    const uint32_t position = positions_.at(*request.preferred);
    if (table_.score(position) != CandidateTable::kNoFit) attempt(position);
  }
  while (!found) {
    const uint32_t position = best_with_files();
    if (position == CandidateTable::kNone) break;
    attempt(position);
  }
  if (!found && request.preempt_below) found = preempt(request, rng);
  for (const uint32_t position : penalised) table_.set_penalty(position, 0);
  return found;
}

std::optional<Chosen> GroupTable::select_on(uint32_t ordinal, const Request& request, Rng& rng) {
  if (!knows(ordinal)) return std::nullopt;
  const uint32_t position = positions_[ordinal];
  Chosen chosen;
  if (table_.score(position) != CandidateTable::kNoFit) {
    const std::string refusal = assign(ordinal, request, rng, nullptr, chosen);
    if (refusal.empty()) {
      chosen.metrics = base_metric_;
      auto& meta = *chosen.metrics.add_score_meta_data();
      meta.set_node_id(proposed_.cluster().columns().id(ordinal).text());
      const CandidateTable::Parts parts = table_.explain(position);
      (*meta.mutable_scores())["binpack"] = parts.fit;
      meta.set_norm_score(parts.fit);
      return chosen;
    }
    ledger_refusals_[position] = refusal;
    table_.set_refused(position, true);
  }
  if (!request.preempt_below && request.movable == nullptr) return std::nullopt;
  double score = 0;
  return preempt_on(position, request, rng, score);
}

void add_exhausted(const schema::TaskGroup& group, schema::AllocMetric* metric) {
  if (metric->dimension_exhausted().empty()) return;
  const auto lacks = [metric](const char* dimension) { return metric->dimension_exhausted().contains(dimension); };
  for (const schema::Task& task : group.tasks()) {
    schema::Resources& sum = (*metric->mutable_resources_exhausted())[task.name()];
    sum.set_cpu(sum.cpu() + (lacks("cpu") ? task.resources().cpu() : 0));
    sum.set_memory_mb(sum.memory_mb() + (lacks("memory") ? task.resources().memory_mb() : 0));
    sum.set_cores(0), sum.set_memory_max_mb(0), sum.set_disk_mb(0), sum.set_iops(0), sum.set_secrets_mb(0);
  }
}

schema::AllocMetric GroupTable::failure() const {
  schema::AllocMetric out = base_metric_;
  Cluster& cluster = proposed_.cluster();
  for (uint32_t position = 0; position < table_.size(); ++position) {
    if (table_.score(position) != CandidateTable::kNoFit) continue;
    const std::string& node_class = cluster.alike(table_.node(position)).node_class();
    std::string filtered = distinct_refusal(position);
    if (const auto it = ledger_refusals_.find(position); it != ledger_refusals_.end() && is_data_refusal(it->second))
      filtered = it->second;
    if (!filtered.empty()) {
      out.set_nodes_filtered(out.nodes_filtered() + 1);
      ++(*out.mutable_constraint_filtered())[filtered];
      if (!node_class.empty()) ++(*out.mutable_class_filtered())[node_class];
      continue;
    }
    std::string dimension = table_.lacking(position);
    if (const auto it = ledger_refusals_.find(position); dimension.empty() && it != ledger_refusals_.end()) {
      dimension = it->second;
    }
    out.set_nodes_exhausted(out.nodes_exhausted() + 1);
    if (!dimension.empty()) ++(*out.mutable_dimension_exhausted())[dimension];
    if (!node_class.empty()) ++(*out.mutable_class_exhausted())[node_class];
  }
  add_exhausted(*ask_.group, &out);
  return out;
}

}  // namespace steppe::scheduler
