#include "agent/scheduler/feasibility.h"

#include <algorithm>
#include <format>
#include <utility>

#include "agent/model/alloc_status.h"
#include "agent/model/interpolate.h"
#include "agent/model/node_class.h"
#include "agent/scheduler/hardware/device_ledger.h"
#include "agent/volumes/offers.h"
#include "init/base/text.h"

namespace steppe::scheduler {
namespace {

constexpr std::string_view kAnyPool = "all";

bool constraint_escapes(const schema::Constraint& c) {
  return model::is_unique_target(c.l_target()) || model::is_unique_target(c.r_target());
}

bool has_network_mode(const schema::Node& node, std::string_view mode) {
  const auto matches = [&](const auto& network) { return network.mode() == mode; };
  return std::ranges::any_of(node.node_resources().networks(), matches) ||
         std::ranges::any_of(node.node_resources().node_networks(), matches);
}

bool has_alias(const schema::Node& node, std::string_view alias) {
  return std::ranges::any_of(node.node_resources().node_networks(), [&](const schema::NodeNetworkResource& network) {
    return std::ranges::any_of(network.addresses(),
                               [&](const schema::NodeNetworkAddress& a) { return a.alias() == alias; });
  });
}

std::string check_network(const schema::NetworkResource& ask, const schema::Node& node) {
  const std::string& mode = ask.mode();
  const bool host = mode.empty() || mode == "host" || mode == "none";
  if (!host && !has_network_mode(node, mode)) return "missing network";
  const auto missing = [&](const schema::Port& port) -> bool {
    return !port.host_network().empty() && port.host_network() != "default" && !has_alias(node, port.host_network());
  };
  for (const auto* ports : {&ask.reserved_ports(), &ask.dynamic_ports()}) {
    for (const auto& port : *ports) {
      if (missing(port)) return std::format("missing host network \"{}\" for port \"{}\"", port.host_network(), port.label());
    }
  }
  return {};
}

bool drivers_ready(const GroupAsk& ask, const schema::Node& node) {
  return std::ranges::all_of(ask.drivers, [&](const std::string& name) {
    const auto it = node.drivers().find(name);
    return it != node.drivers().end() && it->second.detected() && it->second.healthy();
  });
}

}  // namespace

std::string constraint_text(const schema::Constraint& c) {
  return std::format("{} {} {}", c.l_target(), c.operand(), c.r_target());
}

std::string distinct_property_text(const GroupAsk::DistinctProperty& property) {
  return std::format("distinct_property: {}={}", property.attribute, property.limit);
}

std::string host_volume_refusal(const schema::Node& node, std::string_view space, std::string_view name, const schema::VolumeRequest& request, std::string_view alloc_name) {
  std::string source = request.source();
  if (request.per_alloc()) {
    const auto index = model::alloc_index(alloc_name);
    if (index) source += std::format("[{}]", *index);
  }
  const schema::ClientHostVolumeConfig* offer = volumes::find_offer(node, space, source);
  if (offer == nullptr) return std::format("{}: no host_volume {} for volume {}", kMissingVolumes, source, name);
  if (!offer->read_only() || request.read_only()) return {};
  return std::format("{}: host_volume {} is read-only, and volume {} is not", kMissingVolumes, source, name);
}

Refusal check_node(model::ConstraintChecker& checker, const GroupAsk& ask, const schema::Node& node) {
  for (size_t i = 0; i < ask.job_constraints; ++i) {
    const auto& c = *ask.constraints[i];
    if (!checker.check(c, node)) return {constraint_text(c), !constraint_escapes(c)};
  }
  if (!drivers_ready(ask, node)) return {kMissingDrivers, false};
  for (size_t i = ask.job_constraints; i < ask.constraints.size(); ++i) {
    const auto& c = *ask.constraints[i];
    if (!checker.check(c, node)) return {constraint_text(c), !constraint_escapes(c)};
  }
  if (!ask.device_tasks.empty()) {
    if (std::string reason = missing_devices(checker, ask.device_tasks, node, ask.gpu_use); !reason.empty()) return {std::move(reason), true};
  }
  if (ask.network != nullptr) {
    if (std::string reason = check_network(*ask.network, node); !reason.empty()) return {std::move(reason), false};
  }
  std::map<std::string_view, const schema::VolumeRequest*> volumes;  // in a fixed order, for the reason's sake
  for (const auto& [name, volume] : ask.group->volumes()) volumes[name] = &volume;
  for (const auto& [name, volume] : volumes) {
    // CSI and per-alloc volumes are looked at when a node is picked (volume_check.h).
    if (volume->type() != "host" || volume->per_alloc()) continue;
    if (std::string reason = host_volume_refusal(node, ask.job->namespace_(), name, *volume, {}); !reason.empty()) return {std::move(reason), false};
  }
  return {};
}

bool has_escaped(const GroupAsk& ask) {
  return std::ranges::any_of(ask.constraints, [](const schema::Constraint* c) { return constraint_escapes(*c); });
}

PlaceFilter::PlaceFilter(const state::NodeColumns& columns, const schema::Job& job)
    : datacenters_(columns.datacenter_limit()), pools_(columns.pool_limit()) {
  for (uint32_t id = 0; id < datacenters_.size(); ++id) {
    datacenters_[id] = std::ranges::any_of(
        job.datacenters(), [&](const std::string& pattern) { return glob_match(pattern, columns.datacenter(id)); });
  }
  for (uint32_t id = 0; id < pools_.size(); ++id) {
    pools_[id] = job.node_pool() == kAnyPool || columns.pool(id) == job.node_pool();
  }
}

bool job_admits(const schema::Job& job, std::string_view datacenter, std::string_view pool) {
  if (job.node_pool() != kAnyPool && job.node_pool() != pool) return false;
  return std::ranges::any_of(job.datacenters(),
                             [&](const std::string& pattern) { return glob_match(pattern, datacenter); });
}

bool is_selected_below_floor(Cluster& cluster, model::ConstraintChecker& checker, const GroupAsk& ask,
                             uint32_t ordinal) {
  if (!cluster.is_below_floor(ordinal)) return false;

  // The servers add constraints on what an agent can do, which its upgrade meets.
  const schema::Node& node = cluster.node(ordinal);
  const auto admits = [&](const schema::Constraint* one) {
    return one->l_target().starts_with("${attr.steppe.") || checker.check(*one, node);
  };
  return job_admits(*ask.job, node.datacenter(), node.node_pool()) && std::ranges::all_of(ask.constraints, admits);
}

namespace {

class FeasibleFinder {
 public:
  FeasibleFinder(Cluster& cluster, model::ConstraintChecker& checker, const GroupAsk& ask)
      : cluster_(cluster), checker_(checker), by_trait_(ask), places_(cluster.columns(), *ask.job) {
    out_.escaped = has_escaped(ask);
    for (size_t i = by_trait_.constraints.size(); i-- > 0;) {
      const schema::Constraint* c = by_trait_.constraints[i];
      if (!constraint_escapes(*c)) continue;
      unique_.insert(unique_.begin(), {c, cluster.meeting(checker, *c)});
      by_trait_.constraints.erase(by_trait_.constraints.begin() + static_cast<ptrdiff_t>(i));
      if (i < by_trait_.job_constraints) --by_trait_.job_constraints;
    }
    traits_.resize(cluster.columns().trait_limit());
    out_.classes.resize(cluster.columns().class_limit());
    out_.nodes.reserve(cluster.snapshot().node_count());
    in_datacenter_.resize(cluster.columns().datacenter_limit());
  }

  Feasible run() {
    const auto& columns = cluster_.columns();
    for (uint32_t c = 0; c < columns.chunks(); ++c) scan(c, columns.facts(c));
    finish();
    return std::move(out_);
  }

 private:
  struct Trait {
    const schema::Node* sample = nullptr;  // null: no node of it was judged
    Refusal verdict;
    bool below_floor = false;
    Feasible::OfClass of_class = Feasible::OfClass::kUnknown;
    int64_t filtered = 0;
  };
  struct Unique {
    const schema::Constraint* constraint;
    NodeSet met;
    int64_t filtered = 0;
  };

  void scan(uint32_t chunk, const state::NodeFacts& facts) {
    for (uint32_t i = 0; i < state::kChunkRows; ++i) {
      const uint8_t flags = facts.flags[i];
      if ((flags & state::kNodePlaceable) != state::kNodePlaceable || (flags & state::kNodeDraining) != 0) continue;
      if (!places_.in_pool(facts.pool[i])) continue;
      ++out_.counts.in_pool;
      if (!places_.allows(facts.datacenter[i], facts.pool[i])) continue;
      ++in_datacenter_[facts.datacenter[i]];
      ++out_.counts.evaluated;
      judge(chunk * state::kChunkRows + i, traits_[facts.trait[i]], out_.classes[facts.computed_class[i]]);
    }
  }

  void judge(uint32_t ordinal, Trait& trait, Feasible::OfClass& of_class) {
    if (trait.sample == nullptr) [[unlikely]] {
      trait.sample = &cluster_.alike(ordinal);
      trait.verdict = check_node(checker_, by_trait_, *trait.sample);
      // Not in check_node(): what runs there is still updated in place.
      if (trait.sample->attributes().contains(std::string(model::kDiskTroubleAttribute))) trait.verdict = {"node's disk does not answer or has failed", false};
      if (trait.sample->attributes().contains(std::string(model::kDiskFullAttribute))) trait.verdict = {"node's disk is full", false};
      trait.below_floor = cluster_.is_below_floor(ordinal);
      // Refused for a driver or a volume: the class stays unknown, so that a change of the node is looked at.
      if (trait.verdict.ok()) trait.of_class = Feasible::OfClass::kEligible;
      else if (trait.verdict.by_class) trait.of_class = Feasible::OfClass::kIneligible;
    }
    of_class = std::max(of_class, trait.of_class);
    if (!trait.verdict.ok()) {
      ++trait.filtered;
      return;
    }
    // What the trait cannot answer is asked of the node itself, after all that it can.
    for (Unique& unique : unique_) {
      if (unique.met.contains(ordinal)) continue;
      ++unique.filtered;
      ++trait.filtered;
      return;
    }
    if (trait.below_floor && !takes_replacements(ordinal)) [[unlikely]] {
      ++out_.counts.by_constraint[kBelowFloor];
      ++trait.filtered;
      return;
    }
    out_.nodes.push_back(ordinal);
  }

  bool takes_replacements(uint32_t ordinal) {
    if (!std::exchange(knows_replacements_, true)) {
      out_.replacements = replacements_below_floor(cluster_.snapshot(), *by_trait_.job, by_trait_.group->name(),
                                                   std::bind_front(&Cluster::is_below_floor, &cluster_));
    }
    return out_.replacements.contains(ordinal);
  }

  void count(const Trait& trait) {
    out_.counts.filtered += trait.filtered;
    if (!trait.verdict.ok()) out_.counts.by_constraint[trait.verdict.reason] += trait.filtered;
    const std::string& node_class = trait.sample->node_class();
    if (!node_class.empty()) out_.counts.by_class[node_class] += trait.filtered;
  }

  void finish() {
    const auto& columns = cluster_.columns();
    for (uint32_t id = 0; id < in_datacenter_.size(); ++id) {
      if (in_datacenter_[id] > 0) out_.counts.available[std::string(columns.datacenter(id))] = in_datacenter_[id];
    }
    for (const Unique& unique : unique_) {
      if (unique.filtered > 0) out_.counts.by_constraint[constraint_text(*unique.constraint)] += unique.filtered;
    }
    for (const Trait& trait : traits_) {
      if (trait.filtered > 0) count(trait);
    }
  }

  Cluster& cluster_;
  model::ConstraintChecker& checker_;
  GroupAsk by_trait_;                               // without the constraints on unique attributes
  std::vector<Unique> unique_;                      // those
  PlaceFilter places_;
  Feasible out_;
  std::vector<Trait> traits_;
  std::vector<int64_t> in_datacenter_;
  bool knows_replacements_ = false;
};

}  // namespace

std::map<std::string, bool> Feasible::class_eligible(const state::NodeColumns& columns) const {
  std::map<std::string, bool> known;
  for (uint32_t id = 0; id < classes.size(); ++id) {
    if (classes[id] == OfClass::kUnknown || columns.computed_class(id).empty()) continue;
    known.emplace(columns.computed_class(id), classes[id] == OfClass::kEligible);
  }
  return known;
}

Feasible find_feasible(Cluster& cluster, model::ConstraintChecker& checker, const GroupAsk& ask) {
  Feasible out = FeasibleFinder(cluster, checker, ask).run();
  if (cluster.silent.empty()) return out;
  const auto is_silent = [&](uint32_t ordinal) { return std::ranges::binary_search(cluster.silent, ordinal); };
  const auto count = static_cast<int64_t>(std::erase_if(out.nodes, is_silent));
  out.counts.filtered += count;
  if (count != 0) out.counts.by_constraint["node is silent"] += count;
  return out;
}

}  // namespace steppe::scheduler
