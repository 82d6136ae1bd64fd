#include "agent/server/ingress/route_keeper.h"

#include <algorithm>
#include <format>

#include "agent/ingress/ingress_job.h"
#include "agent/schema/job.pb.h"
#include "agent/server/core/duty_list.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/core/led.h"
#include "agent/server/core/query.h"
#include "agent/server/tenancy/variable_rules.h"
#include "agent/services/catalog/catalog.h"
#include "agent/state/tables/tables.h"

namespace steppe::ingress {
namespace {

constexpr int kRestPerWork = 10;

bool is_enabled(const state::Snapshot& snapshot) {
  const auto job = snapshot.job(kNamespace, kJob);
  return job && !job->stop();
}

Rows stored_rows(const state::Snapshot& snapshot) {
  Rows out;
  tables::kIngressRoutes.each(snapshot, "", [&](const state::ItemView& item, schema::IngressRoutes& row) {
    out.emplace(item.id(), std::move(row));
  });
  return out;
}

// The variable may be larger than a user's. Other items in it are the owner's, and stay.
Result<> write_sites(server::Core& core, const state::Snapshot& snapshot, const std::string& sites,
                     server::ItemBatch& batch) {
  const std::string id = server::variable_id(kNamespace, kVariablePath), item(kVariableItem);
  const std::optional<server::VariableRow> row = server::find_variable(snapshot, kNamespace, kVariablePath);
  schema::Variable variable;
  if (row) STEPPE_TRY_VOID(server::open_variable(*core.keyring, *row, variable));

  if (!snapshot.job(kNamespace, kJob)) {
    if (variable.items().size() == 1 && variable.items().contains(item)) batch.erase(tables::kVariables, id);
    return {};
  }
  if (std::exchange((*variable.mutable_items())[item], sites) == sites) return {};

  schema::VariableRecord record = row ? row->record() : schema::VariableRecord();
  record.set_modify_time(std::max(core.loop.wall().unix_ns, record.modify_time() + 1));
  if (!row) record.set_create_time(record.modify_time());

  schema::VariableItems items;
  *items.mutable_values() = variable.items();
  STEPPE_TRY(schema::ItemWrite write,
             core.keyring->seal_item(tables::kVariables, id, record.SerializeAsString(), items.SerializeAsString()));
  batch.add(std::move(write)).if_index(row ? row->item.modify_index() : 0);
  return {};
}

}  // namespace

void RouteKeeper::add_methods(endpoint::Dispatcher& dispatcher) {
  server::LedMethods{dispatcher, core_, *this}.add<endpoint::Method::kIngressStatus>(&RouteKeeper::status);
}

io::Task<void> RouteKeeper::run(std::stop_token stop) {
  return core_.duties.run(server::Duty::kIngress, std::bind_front(&RouteKeeper::pass, this), std::move(stop));
}

RouteKeeper::Done RouteKeeper::status(const schema::IngressStatusRequest& request, const endpoint::Call& call,
                                      schema::IngressStatusReply& reply) {
  const state::Snapshot snapshot = core_.store.snapshot();
  server::set_meta(core_, snapshot.index(), reply.mutable_meta());
  reply.set_enabled(is_enabled(snapshot));
  if (const std::optional<Place> place = reply.enabled() ? place_of_ingress(core_.services()) : std::nullopt) {
    reply.set_node_name(place->node_name);
    reply.set_address(place->https.ip);
    reply.set_https_port(place->https.port);
  }

  const std::string prefix = call.space() == "*" ? "" : std::format("{}/", call.space());
  for (schema::IngressRoutes& row : tables::kIngressRoutes.list(snapshot, prefix)) {
    const bool is_asked_for = request.job_id().empty() || request.job_id() == row.job_id();
    if (is_asked_for && call.identity().allows(endpoint::Capability::kReadJob, row.namespace_()))
      *reply.add_jobs() = std::move(row);
  }
  co_return endpoint::Outcome<>();
}

std::vector<AskingJob> RouteKeeper::asking_jobs(const state::Snapshot& snapshot, InstanceCounts& counts) {
  std::map<std::pair<std::string, std::string>, std::vector<Instance>> instances;
  core_.services().each_endpoint([&](const catalog::Endpoint& one) {
    ++counts[lookup_name(one.set->namespace_(), one.service->name())];
    if (one.from_outside() || std::ranges::none_of(one.service->tags(), is_route_tag)) return;

    instances[{one.set->namespace_(), one.set->job_id()}].push_back(
        {one.service->name(), routes_of({one.service->tags().begin(), one.service->tags().end()}), one.address(),
         static_cast<uint16_t>(one.service->port()), one.status() != catalog::kCritical});
  });

  const bool enabled = is_enabled(snapshot);
  auto known = std::exchange(declared_, {});
  std::vector<AskingJob> out;
  snapshot.each_job({}, state::Order::kForward, [&](const state::JobView& job) {
    const std::string id = std::format("{}/{}", job.ns(), job.id());
    const auto old = known.find(id);
    const bool is_current = old != known.end() && old->second.first == job.job_modify_index();
    AskingJob one{std::string(job.ns()), std::string(job.id()), job.create_index(), job.job_modify_index()};
    one.declared = is_current ? std::move(old->second.second) : Declared::of(job.decode());
    declared_[id] = {job.job_modify_index(), one.declared};

    one.is_stopped = !enabled || job.stop() || job.status() == state::JobStatus::kDead;
    if (auto own = instances.extract({one.space, one.id})) one.instances = std::move(own.mapped());
    if (!one.declared.services.empty() || !one.instances.empty()) out.push_back(std::move(one));
    return true;
  });
  return out;
}

void RouteKeeper::add_probes(Rows& rows, const Rows& before) {
  std::map<std::string, schema::IngressProbe> stored, served;
  for (const auto& [id, row] : before) {
    for (const schema::IngressRoute& route : row.routes()) {
      if (route.has_probe()) stored[route.host()] = route.probe();
    }
  }
  for (const auto& [id, row] : rows) {
    for (const schema::IngressRoute& route : row.routes()) {
      if (route.state() == route_state::kServed) served[route.host()] = stored[route.host()];
    }
  }

  prober_.follow(served);
  for (auto& [id, row] : rows) {
    for (schema::IngressRoute& route : *row.mutable_routes()) {
      if (route.state() == route_state::kServed) *route.mutable_probe() = prober_.result(route.host());
    }
  }
}

RouteKeeper::Done RouteKeeper::pass(server::DutyPass& pass) {
  if (pass.is_first) {
    prober_.forget();
    loads_.forget();
    declared_.clear();
    stored_for_ = {};
  }

  const state::Snapshot snapshot = core_.store.snapshot();
  const uint64_t variable_index =
      tables::kVariables.row_index(snapshot, server::variable_id(kNamespace, kVariablePath));
  const bool has_job = snapshot.job(kNamespace, kJob).has_value();
  if (!has_job && variable_index == 0 && stored_rows(snapshot).empty()) co_return endpoint::Outcome<>();

  if (const std::optional<Place> place = place_of_ingress(core_.services())) prober_.start_round(*place, pass.tasks);
  loads_.look_if_due(snapshot, pass.tasks);
  const std::array<uint64_t, 5> sources{snapshot.table_index(state::Table::kJobs), core_.services().index(),
                                        variable_index, prober_.version(), loads_.version()};
  if (sources == stored_for_) co_return endpoint::Outcome<>();

  const MonoTime began = core_.loop.now();
  const Rows before = stored_rows(snapshot);
  InstanceCounts counts;
  std::vector<AskingJob> jobs = asking_jobs(snapshot, counts);
  RouteTable table = make_route_table(std::move(jobs), counts, before);
  add_probes(table.rows, before);

  // One entry has the rows and the sites, so no name is served that is not held.
  server::ItemBatch batch;
  STEPPE_CO_TRY_VOID(write_sites(core_, snapshot, table.sites, batch));
  if (is_enabled(snapshot))
    mark_unloaded_routes(table.rows, before, loads_.seen(), batch.empty() ? variable_index : snapshot.index() + 1);

  for (const auto& [id, row] : before) {
    if (!table.rows.contains(id)) batch.erase(tables::kIngressRoutes, id);
  }
  for (const auto& [id, row] : table.rows) {
    const auto old = before.find(id);
    if (old == before.end() || old->second.SerializeAsString() != row.SerializeAsString())
      batch.put(tables::kIngressRoutes, id, row);
  }
  pass.rest = (core_.loop.now() - began) * kRestPerWork;

  if (!batch.empty()) STEPPE_CO_TRY_VOID(co_await batch.commit(core_));
  stored_for_ = sources;
  co_return endpoint::Outcome<>();
}

}  // namespace steppe::ingress
