#include "agent/server/ingress/route_keeper.h"

#include <algorithm>
#include <format>

#include "agent/ingress/ingress_job.h"
#include "agent/ingress/order_pace.h"
#include "agent/ingress/shared_routes.h"
#include "agent/schema/job.pb.h"
#include "agent/server/core/duty_list.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/core/led.h"
#include "agent/server/core/query.h"
#include "agent/server/ingress/job_devices.h"
#include "agent/server/ingress/mobility.h"
#include "agent/server/ingress/private_root.h"
#include "agent/server/ingress/relay_endpoint.h"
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

bool paces_orders(const state::Snapshot& snapshot) {
  const auto view = snapshot.job(kNamespace, kJob);
  const schema::Job job = view ? view->decode() : schema::Job();
  const auto directory = job.meta().find("acme_directory");
  return directory != job.meta().end() && is_paced_authority(directory->second);
}

// Of the names and logins of devices.
uint64_t index_of_devices(const state::Snapshot& snapshot) {
  return std::max(snapshot.item_index(tables::kVariables), snapshot.item_index(tables::kMembers));
}

Rows stored_rows(const state::Snapshot& snapshot) {
  Rows out;
  tables::kIngressRoutes.each(snapshot, "", [&](const state::ItemView& item, schema::IngressRoutes& row) {
    out.emplace(item.id(), std::move(row));
  });
  return out;
}

uint64_t index_of_sites(const state::Snapshot& snapshot) {
  return tables::kVariables.row_index(snapshot, server::variable_id(kNamespace, kVariablePath));
}

// Also holds while something is left of an ingress that was removed.
bool has_ingress(const state::Snapshot& snapshot) {
  return snapshot.job(kNamespace, kJob) || index_of_sites(snapshot) != 0 ||
         !server::rows_as_changes(snapshot, tables::kIngressRoutes, {}, 1).empty();
}

void add_jobs_on_nodes(const state::Snapshot& snapshot, server::Changes& changes) {
  for (const NodeId& node : changes.nodes) {
    for (const state::AllocView& alloc : snapshot.allocs_by_node(node)) {
      if (!alloc.terminal()) changes.jobs.insert({std::string(alloc.ns()), std::string(alloc.job_id())});
    }
  }
}

// Returns whether one has changed. The root is only offered: Caddy's volume keeps the one that it has.
Result<bool> set_own_items(const std::string& sites, const std::string& networks, schema::Variable& variable) {
  auto& items = *variable.mutable_items();
  const bool has_root = items.contains(kRootKeyItem);
  if (!has_root) {
    STEPPE_TRY(const PrivateRoot root, make_private_root());
    items[kRootItem] = root.certificate;
    items[kRootKeyItem] = root.key.reveal();
  }

  const bool has_new_sites = std::exchange(items[kSitesItem], sites) != sites;
  const bool has_new_networks = std::exchange(items[kNetworksItem], networks) != networks;
  return !has_root || has_new_sites || has_new_networks;
}

// The variable may be larger than a user's. Other items in it are the owner's, and stay.
Result<> write_sites(server::Core& core, const state::Snapshot& snapshot, const RouteTable& table,
                     const NodePrefixes& networks, server::ItemBatch& batch) {
  const std::string id = server::variable_id(kNamespace, kVariablePath);
  const std::optional<server::VariableRow> row = server::find_variable(snapshot, kNamespace, kVariablePath);
  schema::Variable variable;
  if (row) STEPPE_TRY_VOID(server::open_variable(*core.keyring, *row, variable));

  if (!snapshot.job(kNamespace, kJob)) {
    for (const char* own : {kSitesItem, kNetworksItem, kRootItem, kRootKeyItem}) variable.mutable_items()->erase(own);
    if (row && variable.items().empty()) batch.erase(tables::kVariables, id);
    return {};
  }

  STEPPE_TRY(const bool has_changed,
             set_own_items(table.sites, table.has_private_names ? networks.text() : "", variable));
  if (!has_changed) return {};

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
  serve_relays(core_, nodes_, dispatcher);
}

io::Task<void> RouteKeeper::run(std::stop_token stop) {
  return core_.duties.run(server::Duty::kIngress, std::bind_front(&RouteKeeper::pass, this), std::move(stop));
}

schema::IngressStatusReply status_for(server::Core& core, const endpoint::Call& call, std::string_view job_id) {
  schema::IngressStatusReply reply;
  const state::Snapshot snapshot = core.store.snapshot();
  server::set_meta(core, snapshot.index(), reply.mutable_meta());
  reply.set_enabled(is_enabled(snapshot));
  if (const std::optional<Place> place = reply.enabled() ? place_of_ingress(core.services()) : std::nullopt) {
    reply.set_node_name(place->node_name);
    const std::string floating = floating_address_of_ingress(snapshot);
    reply.set_address(floating.empty() ? place->https.ip : floating);
    reply.set_https_port(place->https.port);
  }

  const std::string prefix = call.space() == "*" ? "" : std::format("{}/", call.space());
  std::vector<schema::IngressRoutes> rows = tables::kIngressRoutes.list(snapshot, prefix);
  note_shared_routes(rows);
  for (schema::IngressRoutes& row : rows) {
    if (reply.enabled()) std::ranges::for_each(*row.mutable_routes(), show_observed_state);
    const bool is_asked_for = job_id.empty() || job_id == row.job_id();
    if (is_asked_for && call.identity().allows(endpoint::Capability::kReadJob, row.namespace_()))
      *reply.add_jobs() = std::move(row);
  }
  return reply;
}

RouteKeeper::Done RouteKeeper::status(const schema::IngressStatusRequest& request, const endpoint::Call& call,
                                      schema::IngressStatusReply& reply) {
  reply = status_for(core_, call, request.job_id());
  co_return endpoint::Outcome<>();
}

RouteKeeper::Done RouteKeeper::follow_changes(server::DutyPass& pass) {
  const uint64_t restored = core_.store.snapshot().restored_index();
  if (!asking_) {
    asking_.emplace();
    stored_for_ = {};
    prefixes_.read_all(core_.store.snapshot());
    co_await pass.add_all(server::watch::jobs_of(state::Table::kJobs));
  }

  server::Changes changes = std::exchange(pass.changes, {});
  add_jobs_on_nodes(core_.store.snapshot(), changes);
  for (const NodeId& node : changes.nodes) prefixes_.read_node(core_.store.snapshot(), node);
  for (const state::JobName& job : changes.jobs) {
    STEPPE_CO_TRY_VOID(co_await pass.yield());
    asking_->update(core_.store.snapshot(), core_.services(), job);
  }

  // Instances and counts of different moments could change a route for one pass, and Caddy would reload twice.
  const state::Snapshot snapshot = core_.store.snapshot();
  if (snapshot.restored_index() != restored) co_return Error(Code::kCancelled, "a snapshot was restored");
  changes = core_.duties.take_changes(server::Duty::kIngress);
  add_jobs_on_nodes(snapshot, changes);
  for (const NodeId& node : changes.nodes) prefixes_.read_node(snapshot, node);
  for (const state::JobName& job : changes.jobs) asking_->update(snapshot, core_.services(), job);

  asking_->count_instances(core_.services());
  co_return endpoint::Outcome<>();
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

RouteTable RouteKeeper::derive_routes(const state::Snapshot& snapshot, const Rows& before) {
  std::vector<AskingJob> jobs = asking_->jobs(core_.services());
  for (AskingJob& job : jobs) job.is_stopped = job.is_stopped || !is_enabled(snapshot);
  const IngressFacts& facts = reach_.facts();
  add_device_routes(jobs, std::bind_front(devices_of_job, std::ref(core_), std::cref(snapshot), facts.relays), before);
  refuse_foreign_ports(jobs, facts);
  choose_ways(jobs, before, facts, reach_.observations());

  RouteTable table = make_route_table(jobs, asking_->counts(), before);
  WaitingNames waiting = paces_orders(snapshot) ? pace_orders(table.rows, before, core_.loop.wall()) : WaitingNames();
  next_order_ = waiting.next;
  add_probes(table.rows, before);
  reach_.follow(targets_to_try(jobs, table.rows, before, facts));
  observe_routes(table.rows, before, jobs, facts, reach_.observations());

  std::set<std::string> withheld = failing_.withhold(table, facts.run, core_.loop.now());
  withheld.merge(waiting.hosts);
  if (!withheld.empty()) table.sites = make_route_table(std::move(jobs), asking_->counts(), before, withheld).sites;
  return table;
}

RouteKeeper::Done RouteKeeper::pass(server::DutyPass& pass) {
  if (pass.changes.is_full) {
    prober_.forget();
    loads_.forget();
    reach_.forget();
    asking_.reset();
  }
  if (!has_ingress(core_.store.snapshot())) {
    asking_.reset();
    co_return endpoint::Outcome<>();
  }

  STEPPE_CO_TRY_VOID(co_await follow_changes(pass));
  const state::Snapshot snapshot = core_.store.snapshot();
  const uint64_t variable_index = index_of_sites(snapshot);
  const auto own_job = snapshot.job(kNamespace, kJob);

  if (const std::optional<Place> place = place_of_ingress(core_.services())) {
    prober_.start_round(*place, pass.tasks);
    ingress_node_id_ = place->node_id;
  }
  prefixes_.update(ingress_node_id_);
  loads_.look_if_due(snapshot, pass.tasks);
  reach_.look(snapshot, pass.tasks);
  const std::array<uint64_t, 8> sources{own_job ? own_job->job_modify_index() : 0,
                                        asking_->version(),
                                        variable_index,
                                        prober_.version(),
                                        loads_.version(),
                                        reach_.version(),
                                        prefixes_.version(),
                                        asking_->has_device_patterns() ? index_of_devices(snapshot) : 0};
  const bool is_due =
      failing_.is_due(core_.loop.now()) || (next_order_ && next_order_->unix_ns <= core_.loop.wall().unix_ns);
  if (sources == stored_for_ && !is_due) co_return endpoint::Outcome<>();
  stored_for_ = {};

  const MonoTime began = core_.loop.now();
  const Rows before = stored_rows(snapshot);
  RouteTable table = derive_routes(snapshot, before);

  // One entry has the rows and the sites, so no name is served that is not held.
  server::ItemBatch batch;
  STEPPE_CO_TRY_VOID(write_sites(core_, snapshot, table, prefixes_, batch));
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
  copy_new_certificates(snapshot, table.rows, before, batch);
  pass.rest = (core_.loop.now() - began) * kRestPerWork;

  if (!batch.empty()) STEPPE_CO_TRY_VOID(co_await batch.commit(core_));
  stored_for_ = sources;
  co_return endpoint::Outcome<>();
}

}  // namespace steppe::ingress
