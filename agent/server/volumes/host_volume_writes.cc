// The writes of VolumeEndpoint that are about dynamic host volumes.
//
// A volume's row is stored before its node makes it, and erased after its node has deleted it: whatever fails in between,
// no data lies on a node without a row that `volume status` shows.
#include <algorithm>
#include <format>

#include "agent/endpoint/data_rights.h"
#include "agent/model/advice/command_line.h"
#include "agent/model/constraint.h"
#include "agent/model/update_kind.h"
#include "agent/scheduler/feasibility.h"
#include "agent/schema/node.pb.h"
#include "agent/schema/tenancy.pb.h"
#include "agent/server/core/namespace_rules.h"
#include "agent/server/volumes/move_writes.h"
#include "agent/server/volumes/volume_endpoint.h"
#include "agent/state/edge/edge_nodes.h"
#include "agent/state/floor/node_floor.h"
#include "agent/state/tables/item_index.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/access.h"
#include "agent/volumes/home_users.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/offers.h"
#include "init/base/text.h"

namespace steppe::server {

using endpoint::bad_request;
using endpoint::Outcome;
using state::Snapshot;

namespace {

constexpr size_t kMostNodesTried = 5;

Result<> check_host_volume(const schema::HostVolume& volume) {
  STEPPE_TRY_VOID(volumes::check_name("name", volume.name()));
  STEPPE_TRY_VOID(
      volumes::check_capacity(volume.requested_capacity_min_bytes(), volume.requested_capacity_max_bytes()));
  STEPPE_TRY_VOID(volumes::check_capabilities(volumes::Type::kHost, volume.requested_capabilities()));
  for (const schema::Constraint& one : volume.constraints()) {
    if (one.operand().starts_with("distinct_"))
      return {Code::kInvalid, std::format("invalid constraint {}: a volume is on one node", one.operand())};
    STEPPE_TRY_VOID(model::validate_operand(one.operand(), one.l_target(), one.r_target()).wrap("invalid constraint"));
  }
  if (!volume.plugin_id().empty()) return volumes::check_name("plugin_id", volume.plugin_id());
  if (volume.node_id().empty()) return {Code::kInvalid, "a volume that is registered needs a node_id"};
  if (!volume.host_path().starts_with('/'))
    return {Code::kInvalid, "a volume that is registered needs an absolute host_path"};
  return {};
}

// What the user decides of a volume, with its defaults. A registered one has no plugin.
schema::HostVolume wanted_host_volume(const schema::HostVolume& sent, bool registers) {
  schema::HostVolume volume = sent;
  volume.clear_allocations();
  volume.clear_create_index();
  volume.clear_modify_index();
  volume.set_state("pending");
  if (registers) {
    volume.clear_plugin_id();
  } else {
    volume.clear_host_path();
    volume.clear_capacity_bytes();
    if (volume.plugin_id().empty()) volume.set_plugin_id("mkdir");
  }
  for (schema::Constraint& constraint : *volume.mutable_constraints()) {
    if (constraint.operand().empty()) constraint.set_operand("=");
  }
  if (volume.requested_capabilities().empty())
    volume.add_requested_capabilities()->set_access_mode("single-node-writer");
  for (schema::VolumeCapability& capability : *volume.mutable_requested_capabilities()) {
    if (capability.attachment_mode().empty()) capability.set_attachment_mode("file-system");
  }
  return volume;
}

// Takes over what an update cannot change.
Outcome<> continue_host_volume(const Snapshot& snapshot, schema::HostVolume& volume) {
  const auto old = tables::kHostVolumes.find(snapshot, volume.id());
  if (!old || old->namespace_() != volume.namespace_())
    return bad_request(std::format("cannot update volume \"{}\": it does not exist", volume.id()));
  if (volumes::is_fenced(old->state()))
    return bad_request(std::format("cannot update a volume that is {}", old->state()));
  if (volume.node_id().empty()) volume.set_node_id(old->node_id());
  if (volume.host_path().empty()) volume.set_host_path(old->host_path());
  for (const auto& [same, what] : {std::pair{volume.name() == old->name(), "name"},
                                   {volume.node_id() == old->node_id(), "node"},
                                   {volume.plugin_id() == old->plugin_id(), "plugin"},
                                   {volume.host_path() == old->host_path(), "host_path"}}) {
    if (!same) return bad_request(std::format("a volume's {} cannot change", what));
  }
  const int64_t most = volume.requested_capacity_max_bytes();
  if (most != 0 && most < old->capacity_bytes())
    return bad_request(std::format("capacity_max ({}) is less than the volume has ({})", most, old->capacity_bytes()));
  volume.set_node_pool(old->node_pool());
  volume.set_state(old->state());
  volume.set_create_time(old->create_time());
  volume.set_create_index(old->create_index());
  volume.set_modify_index(old->modify_index());
  return {};
}

// Why the node cannot take a new volume; "" when it can.
std::string unfit_for_volume(const state::NodeView& view, const schema::HostVolume& volume, bool named,
                             model::ConstraintChecker& checker) {
  if (named ? view.status() != state::NodeStatus::kReady && view.status() != state::NodeStatus::kInitializing
            : !view.eligible() || view.draining() || view.status() != state::NodeStatus::kReady)
    return "is not ready or not eligible";
  if (state::is_below_floor(view)) return "has an agent that is too old: upgrade it first";
  if (!volume.node_pool().empty() && volume.node_pool() != "all" && volume.node_pool() != view.pool())
    return "is not in node pool " + volume.node_pool();
  if (!named && volume.node_pool().empty() && state::is_edge(view))
    return "is an edge node, which only node_id or node_pool chooses";
  const schema::Node node = view.decode();
  if (volumes::find_own_offer(node, volume.namespace_(), volume.name()) != nullptr) return "has a volume of this name";
  const std::string plugin = std::format("plugins.host_volume.{}.version", volume.plugin_id());
  if (!volume.plugin_id().empty() && !node.attributes().contains(plugin)) return "lacks plugin " + volume.plugin_id();
  for (const schema::Constraint& one : volume.constraints()) {
    if (!checker.check(one, node))
      return std::format("fails constraint {} {} {}", one.l_target(), one.operand(), one.r_target());
  }
  return {};
}

// Returns the jobs that mount the volume. Without any, returns one that names no pool.
std::vector<schema::Job> jobs_for_volume(const Snapshot& snapshot, const schema::HostVolume& volume) {
  schema::HomeData data;
  data.set_kind(model::kHostVolume);
  data.set_name(volume.name());

  std::vector<schema::Job> jobs;
  snapshot.each_job(volumes::key_of({volume.namespace_(), ""}), state::Order::kForward,
                    [&](const state::JobView& view) {
                      if (view.ns() != volume.namespace_()) return false;
                      if (view.stop() || !view.parent_id().empty()) return true;

                      schema::Job job = view.decode();
                      const auto mounts_it = [&](const auto& group) {
                        return volumes::mounts(job, group, data, volumes::Access::kAny);
                      };
                      if (std::ranges::any_of(job.task_groups(), mounts_it)) jobs.push_back(std::move(job));
                      return true;
                    });
  if (!jobs.empty()) return jobs;

  const auto space = find_namespace(snapshot, volume.namespace_());
  const std::string pool = space ? space->node_pool_configuration().default_pool() : "";
  jobs.emplace_back().set_node_pool(pool.empty() ? "default" : pool);
  jobs.back().add_datacenters("*");
  return jobs;
}

// Counts the jobs that could not run on the node. The volumes that they lack there do not count.
int64_t jobs_kept_from(const state::NodeView& view, const std::vector<schema::Job>& jobs,
                       model::ConstraintChecker& checker) {
  const schema::Node node = view.decode();
  const auto fits = [&](const auto& owner) {
    return std::ranges::all_of(owner.constraints(), [&](const schema::Constraint& one) {
      return one.operand().starts_with("distinct_") || checker.check(one, node);
    });
  };
  return std::ranges::count_if(jobs, [&](const schema::Job& job) {
    return !scheduler::job_admits(job, view.datacenter(), view.pool()) || !fits(job) ||
           (!job.task_groups().empty() && std::ranges::none_of(job.task_groups(), fits));
  });
}

// The nodes to try. Those on which its jobs can run are first, and of those the ones with the fewest volumes.
Outcome<std::vector<std::string>> nodes_for_volume(const Snapshot& snapshot, const schema::HostVolume& volume) {
  std::map<std::string, int64_t> held, refusals;
  std::set<std::string> namesakes;
  for (const auto& other : tables::kHostVolumes.list(snapshot)) {
    ++held[other.node_id()];
    if (other.name() == volume.name() && other.namespace_() == volume.namespace_()) namesakes.insert(other.node_id());
  }
  model::ConstraintChecker checker;
  std::vector<std::string> nodes;
  std::map<std::string, int64_t> kept_jobs;
  const std::vector<schema::Job> jobs =
      volume.node_id().empty() ? jobs_for_volume(snapshot, volume) : std::vector<schema::Job>();
  snapshot.each_node({}, state::Order::kForward, [&](const state::NodeView& view) {
    const std::string id = view.id().text();
    const bool named = !volume.node_id().empty();
    if (named && id != volume.node_id()) return true;
    const std::string why =
        namesakes.contains(id) ? "has a volume of this name" : unfit_for_volume(view, volume, named, checker);
    if (!why.empty()) {
      ++refusals[why];
      return true;
    }
    nodes.push_back(id);
    kept_jobs[id] = jobs_kept_from(view, jobs, checker);
    return true;
  });
  std::ranges::stable_sort(nodes, {}, [&](const std::string& id) { return std::pair(kept_jobs[id], held[id]); });
  nodes.resize(std::min(nodes.size(), kMostNodesTried));
  if (!nodes.empty()) return nodes;
  if (refusals.empty()) return bad_request(std::format("no such node {}", volume.node_id()));
  std::vector<std::string> reasons;
  reasons.reserve(refusals.size());
  for (const auto& [why, count] : refusals)
    reasons.push_back(std::format("{} {}", count == 1 ? "1 node" : std::format("each of {} nodes", count), why));
  return bad_request(std::format("could not place volume \"{}\" on any node: {}", volume.name(), join(reasons, "; ")));
}

// Whether a node that answered so has made nothing.
bool nothing_was_made(const Error& error) {
  return error.code() != Code::kTimeout && error.code() != Code::kCancelled && error.code() != Code::kUncertain &&
         error.code() != Code::kIo;
}

}  // namespace

std::vector<state::AllocView> host_volume_users(const Snapshot& snapshot, const schema::HostVolume& volume) {
  const auto node = NodeId::parse(volume.node_id());
  if (!node.ok()) return {};
  std::vector<state::AllocView> allocs = snapshot.allocs_by_node(*node);
  std::erase_if(allocs, [&](const state::AllocView& alloc) {
    if (alloc.client_terminal() || alloc.ns() != volume.namespace_()) return true;
    const schema::Job job = alloc.job().decode();
    const schema::TaskGroup* group = model::find_group(job, alloc.task_group());
    return group == nullptr || volumes::requests_for(*group, alloc.name(), volumes::Type::kHost, volume.name()).empty();
  });
  return allocs;
}

Outcome<> check_node_takes(const Snapshot& snapshot, const schema::HostVolume& volume) {
  STEPPE_TRY_VOID(nodes_for_volume(snapshot, volume));
  return {};
}

// Has the node make or change the volume, and stores what it says.
io::Task<Outcome<>> VolumeEndpoint::make_host(schema::HostVolume& volume, std::stop_token stop) {
  schema::HostVolumeRequest order;
  order.set_node_id(volume.node_id());
  *order.mutable_volume() = volume;
  schema::HostVolumeReply made;
  STEPPE_CO_TRY_VOID(co_await context_.call_node(endpoint::Method::kClientHostVolumeCreate, order, made, stop));
  volume.set_host_path(made.volume().host_path());
  volume.set_capacity_bytes(made.volume().capacity_bytes());
  while (true) {  // the volume's state changes beside this
    const auto now = tables::kHostVolumes.find(core_.store.snapshot(), volume.id());
    if (!now) co_return Error(Code::kUncertain, "the volume was deleted while it was made");
    volume.set_state(now->state());
    volume.set_create_index(now->create_index());
    const Outcome<uint64_t> index =
        co_await context_.commit(tables::kHostVolumes.put(volume.id(), volume, now->modify_index()));
    if (!index.ok() && index.error().code() == Code::kExists) continue;
    if (!index.ok()) co_return Error(Code::kUncertain, index.error().message());
    volume.set_modify_index(*index);
    co_return Outcome<>();
  }
}

io::Task<Outcome<>> VolumeEndpoint::put_host(const schema::HostVolumeRequest& request, const Call& call,
                                             schema::HostVolumeReply& reply) {
  schema::HostVolume& volume = *reply.mutable_volume() =
      wanted_host_volume(request.volume(), call.row().method == endpoint::Method::kHostVolumeRegister);
  volume.set_namespace_(space_of_volume(volume.namespace_(), request.write()));
  STEPPE_CO_TRY_VOID(call.authorise(volume.namespace_()));
  if (!find_namespace(core_.store.snapshot(), volume.namespace_()))
    co_return bad_request(std::format("volume validation failed: no such namespace \"{}\"", volume.namespace_()));
  STEPPE_CO_TRY(const auto turn, co_await context_.turns.take("host " + volume.name(), call.deadline()));
  volume.set_modify_time(core_.loop.wall().unix_ns);
  const bool updates = !volume.id().empty();
  if (updates) STEPPE_CO_TRY_VOID(continue_host_volume(core_.store.snapshot(), volume));
  STEPPE_CO_TRY_VOID(check_host_volume(volume).wrap("volume validation failed"));
  if (updates) co_return co_await make_host(volume, call.deadline().stop);
  STEPPE_CO_TRY(const std::vector<std::string> nodes, nodes_for_volume(core_.store.snapshot(), volume));
  volume.set_create_time(volume.modify_time());
  std::vector<std::string> faults;
  for (const std::string& node_id : nodes) {
    volume.set_id(Uuid::random(core_.rng).text());
    volume.set_node_id(node_id);
    if (const auto node = volumes::find_node(core_.store.snapshot(), node_id))
      volume.set_node_pool(std::string(node->pool()));
    STEPPE_CO_TRY_VOID(co_await context_.commit(tables::kHostVolumes.put(volume.id(), volume, 0)));
    const Outcome<> made = co_await make_host(volume, call.deadline().stop);
    reply.mutable_meta()->set_index(volume.modify_index());
    if (made.ok()) co_return made;
    faults.push_back(
        std::format("node {}: {}", node_for_people(core_.store.snapshot(), node_id), made.error().message()));
    if (!nothing_was_made(made.error())) {
      co_return endpoint::rpc_error(std::format(
          "{}. Volume {} stays pending: {} tries again, and {} removes it", faults.back(), volume.name(),
          CommandLine("volume create").option("-id", volume.id()).in(volume.namespace_()).placeholder("FILE").quoted(),
          CommandLine("volume delete -type host").in(volume.namespace_()).operand(volume.id()).quoted()));
    }
    STEPPE_CO_TRY_VOID(co_await context_.commit(tables::kHostVolumes.erase(volume.id())));
    if (made.error().code() == Code::kInvalid) co_return bad_request(faults.back());
  }
  co_return endpoint::rpc_error(join(faults, "; "));
}

io::Task<Outcome<>> VolumeEndpoint::delete_host(const Remove& request, const Call& call, schema::GenericReply& reply) {
  const auto found = tables::kHostVolumes.find(core_.store.snapshot(), request.id());
  if (!found || found->namespace_() != call.space()) co_return endpoint::not_found("volume");
  const endpoint::DataPiece piece{endpoint::DataKind::kDynamicVolume, found->namespace_(), found->name()};
  STEPPE_CO_TRY_VOID(endpoint::authorise_data(call.identity(), endpoint::DataUse::kDelete, piece));

  schema::HostVolumeRequest order;
  const schema::HostVolume& volume = *order.mutable_volume() = *found;
  order.set_node_id(volume.node_id());
  STEPPE_CO_TRY(const auto turn, co_await context_.turns.take("host " + volume.name(), call.deadline()));
  if (!request.force() && is_in_running_move(core_.store.snapshot(), volume.id()))
    co_return bad_request(
        std::format("volume {} is being moved: {} ends that", volume.name(),
                    CommandLine("volume move -cancel").in(volume.namespace_()).operand(volume.name()).quoted()));
  if (const auto users = host_volume_users(core_.store.snapshot(), volume); !users.empty())
    co_return bad_request(std::format("volume {} in use by allocation {}", volume.name(), users[0].id().short_text()));

  if (request.force()) order.mutable_volume()->set_state(volumes::kForgotten);
  schema::HostVolumeReply unused;
  const Outcome<> deleted =
      co_await context_.call_node(endpoint::Method::kClientHostVolumeDelete, order, unused, call.deadline().stop);
  if (!deleted.ok() && deleted.error().code() == Code::kExists) co_return bad_request(deleted.error().message());
  if (!deleted.ok() && !request.force()) {
    co_return endpoint::rpc_error(std::format("node {}: {}. A forced deletion forgets the volume, and its data stays",
                                              node_for_people(core_.store.snapshot(), volume.node_id()),
                                              deleted.error().message()));
  }
  std::vector writes{tables::kHostVolumes.erase(volume.id())};
  for (const auto& claim : tables::kStickyClaimsByVolume.list(core_.store.snapshot(), volume.id()))
    writes.push_back(tables::kStickyClaims.erase(volumes::sticky_key(claim)));
  STEPPE_CO_TRY(const uint64_t index, co_await context_.commit(std::move(writes)));
  reply.mutable_meta()->set_index(index);
  co_return Outcome<>();
}

io::Task<Outcome<>> VolumeEndpoint::delete_sticky(const Remove& request, const Call& call,
                                                  schema::GenericReply& reply) {
  const auto claims = tables::kStickyClaims.list(core_.store.snapshot(), volumes::key_of({call.space(), ""}));
  const auto claim = std::ranges::find(claims, request.id(), &schema::StickyClaim::id);
  if (claim == claims.end()) co_return endpoint::not_found("claim");

  // The instance would go on waiting for its home otherwise.
  const state::Snapshot snapshot = core_.store.snapshot();
  const std::string home_key = volumes::key_of({call.space(), claim->job_id(), claim->alloc_name()});
  std::vector<schema::ItemWrite> writes;
  if (auto home = tables::kHomes.find(snapshot, home_key)) {
    home->mutable_copies(0)->set_released(true);
    writes = volumes::home_writes(snapshot, *home);
  }

  writes.push_back(tables::kStickyClaims.erase(volumes::sticky_key(*claim)));
  STEPPE_CO_TRY(const uint64_t index, co_await context_.commit(std::move(writes)));
  reply.mutable_meta()->set_index(index);
  co_return Outcome<>();
}

}  // namespace steppe::server
