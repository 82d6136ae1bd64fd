// The methods of Services that read.
#include <format>

#include "agent/endpoint/denial.h"
#include "agent/model/connect.h"
#include "agent/schema/rpc.pb.h"
#include "agent/server/core/page.h"
#include "agent/server/core/query.h"
#include "agent/server/services/services.h"
#include "agent/services/catalog/login_hashes.h"
#include "agent/services/catalog/node_checks.h"
#include "agent/services/catalog/selection.h"
#include "init/base/text.h"

namespace steppe::server {
namespace {

using endpoint::Capability;
using endpoint::Outcome;
using state::Snapshot;
using state::WatchKey;

constexpr size_t kCatalogPage = 2 << 20;
constexpr size_t kSelectionPage = 256 << 10;  // It takes 13 s at 160 kbit/s.

bool may_read_services(const endpoint::Call& call, std::string_view space) {
  const endpoint::Identity& who = call.identity();
  if (who.workload() != nullptr) return true;
  return space == "*" ? who.allows_somewhere(Capability::kReadJob) : who.allows(Capability::kReadJob, space);
}

bool is_asked_for(const endpoint::Call& call, std::string_view space) {
  return (call.space() == "*" || call.space() == space) && may_read_services(call, space);
}

Outcome<> check_provider(const std::string& provider) {
  if (provider.empty() || provider == "nomad" || provider == "consul" || provider == "all") return {};
  return endpoint::bad_request(R"(provider must be "nomad", "consul" or "all")");
}

// Any workload may list services. A check's output needs the right to read its job.
schema::ServiceRegistration registration_of(const catalog::Endpoint& endpoint, const schema::ServiceRequest& request,
                                            const endpoint::Call& call) {
  schema::ServiceRegistration out = endpoint.registration();
  if (!request.health()) return out;

  out.set_status(std::string(endpoint.status()));
  for (const schema::CheckState& state : endpoint.service->checks()) {
    schema::RegisteredCheck& check = *out.add_checks();
    check.set_name(state.name());
    check.set_type(state.type());
    check.set_status(state.status());
    if (call.identity().allows(Capability::kReadJob, out.namespace_())) check.set_output(state.output());
  }
  return out;
}

void count_instances(const catalog::Catalog& catalog, std::string_view provider, schema::NamespaceServices& space) {
  for (schema::ServiceStub& stub : *space.mutable_services()) {
    for (const catalog::Endpoint& one : catalog.named(stub.service_name())) {
      const bool same = one.service->name() == stub.service_name() && one.set->namespace_() == space.namespace_();
      if (!same || !catalog::is_of_provider(one, provider)) continue;

      stub.set_instances(stub.instances() + 1);
      if (one.status() == "critical") stub.set_critical(stub.critical() + 1);
    }
  }
}

void add_registrations(const schema::ServiceSet* set, const schema::ServiceRequest& request, const endpoint::Call& call,
                       schema::ServiceRegistrationsReply& reply) {
  if (set == nullptr) return;
  for (const schema::ServiceInstance& service : set->services()) {
    const catalog::Endpoint endpoint{set, &service};
    if (catalog::is_of_provider(endpoint, request.provider()))
      *reply.add_services() = registration_of(endpoint, request, call);
  }
}

// False when they do not fit one reply.
bool add_changes(const catalog::Catalog& catalog, const std::set<std::string>& ids, schema::CatalogWatchReply& reply) {
  size_t bytes = 0;
  for (const std::string& id : ids) {
    const schema::ServiceSet* set = catalog.find(id);
    bytes += set == nullptr ? id.size() : set->ByteSizeLong();
    if (bytes > kCatalogPage) return false;
    if (set == nullptr) reply.add_removed(id);
    else *reply.add_sets() = *set;
  }
  return true;
}

void add_page(const catalog::Catalog& catalog, const std::string& after, schema::CatalogWatchReply& reply) {
  reply.set_whole(true);
  size_t bytes = 0;
  auto next = catalog.sets().upper_bound(after);
  for (; next != catalog.sets().end() && bytes < kCatalogPage; ++next)
    bytes += (*reply.add_sets() = next->second).ByteSizeLong();
  reply.set_more(next != catalog.sets().end());
}

std::vector<WatchKey> watches_of(const topic::Set& topics, const NodeId& node) {
  std::set<std::string> names{catalog::node_set_id(node.text())};
  for (const std::string& name : topics) {
    if (!name.starts_with(topic::kServicePrefix)) return {catalog_watch("")};

    const std::string service = name.substr(topic::kServicePrefix.size());
    names.insert(service);
    names.insert(std::format("{}{}", service, model::kSidecarSuffix));
  }

  std::vector<WatchKey> keys;
  keys.reserve(names.size());
  for (const std::string& name : names) keys.push_back(catalog_watch(name));
  return keys;
}

}  // namespace

io::Task<Outcome<>> Services::list(const schema::ServiceRequest& request, const Call& call,
                                   schema::ServiceListReply& reply) {
  if (!may_read_services(call, call.space()))
    co_return endpoint::denied(call.identity(), endpoint::lack_of({endpoint::Capability::kReadJob}, call.space()));
  STEPPE_CO_TRY_VOID(check_provider(request.provider()));
  auto look = [&](const Snapshot& snapshot, std::vector<WatchKey>& keys) -> Outcome<uint64_t> {
    keys = {catalog_watch("")};
    reply.clear_namespaces();
    const catalog::Catalog& catalog = catalog_.at(snapshot);
    const auto in_space = [&](std::string_view space) { return is_asked_for(call, space); };
    for (auto& [name, space] : catalog::list_services(catalog, request.provider(), in_space)) {
      if (request.health()) count_instances(catalog, request.provider(), space);
      if (!catalog::may_read_hashes(call.identity(), name) && catalog::hides_hashes(names_.at(snapshot))) {
        for (schema::ServiceStub& stub : *space.mutable_services()) catalog::hide_hashes(*stub.mutable_tags());
      }
      *reply.add_namespaces() = std::move(space);
    }
    return catalog.index();
  };
  co_return co_await answer(core_, request.query(), call, reply.mutable_meta(), look);
}

io::Task<Outcome<>> Services::get(const schema::ServiceRequest& request, const Call& call, Registrations& reply) {
  if (!may_read_services(call, call.space()))
    co_return endpoint::denied(call.identity(), endpoint::lack_of({endpoint::Capability::kReadJob}, call.space()));
  STEPPE_CO_TRY_VOID(check_provider(request.provider()));
  const std::vector<std::string_view> choice = split(request.choose(), '|');
  if (!request.choose().empty() && (choice.size() != 2 || !parse_uint(choice[0]).ok())) {
    co_return endpoint::bad_request("choose parameter must be in form of 'n|<key>'");
  }
  auto look = [&](const Snapshot& snapshot, std::vector<WatchKey>& keys) -> Outcome<uint64_t> {
    keys = {catalog_watch(lower(request.name()))};
    reply.clear_services();
    const catalog::Catalog& catalog = catalog_.at(snapshot);
    std::vector<catalog::Endpoint> found = catalog.named(request.name());
    std::erase_if(found, [&](const catalog::Endpoint& one) {
      return one.service->name() != request.name() || !catalog::is_of_provider(one, request.provider()) ||
             !is_asked_for(call, one.set->namespace_());
    });
    if (choice.size() == 2) catalog::choose(found, *parse_uint(choice[0]), choice[1]);
    const auto key = [](const catalog::Endpoint& one) { return one.set->namespace_() + "." + one.service->id(); };
    STEPPE_TRY(Page page, Page::open(request.query(), *schema::ServiceRegistration::descriptor()));
    std::ranges::sort(found, {}, key);
    if (page.reverse()) std::ranges::reverse(found);
    for (const catalog::Endpoint& one : found) {
      schema::ServiceRegistration shown = registration_of(one, request, call);
      if (!catalog::may_read_hashes(call.identity(), shown.namespace_()) && catalog::hides_hashes(names_.at(snapshot)))
        catalog::hide_hashes(*shown.mutable_tags());
      if (page.take(key(one), [&]() -> const schema::ServiceRegistration& { return shown; }))
        *reply.add_services() = std::move(shown);
    }
    STEPPE_TRY_VOID(page.finish(reply.mutable_meta()));
    return catalog.index_of(request.name());
  };
  co_return co_await answer(core_, request.query(), call, reply.mutable_meta(), look);
}

io::Task<Outcome<>> Services::of_job(const schema::ServiceRequest& request, const Call& call, Registrations& reply) {
  STEPPE_CO_TRY_VOID(check_provider(request.provider()));
  auto look = [&](const Snapshot& snapshot, std::vector<WatchKey>& keys) -> Outcome<uint64_t> {
    keys = {catalog_watch("")};
    reply.clear_services();
    if (!snapshot.job(call.space(), request.job_id())) return endpoint::not_found("job");
    const catalog::Catalog& catalog = catalog_.at(snapshot);
    for (const state::AllocView& alloc :
         snapshot.allocs_by_job(call.space(), request.job_id(), state::Incarnation::kAny)) {
      add_registrations(catalog.find(alloc.id().text()), request, call, reply);
    }
    return catalog.index();
  };
  co_return co_await answer(core_, request.query(), call, reply.mutable_meta(), look);
}

io::Task<Outcome<>> Services::of_alloc(const schema::AllocSpecificRequest& request, const Call& call,
                                       Registrations& reply) {
  const auto id = AllocId::parse(request.alloc_id());
  auto look = [&](const Snapshot& snapshot, std::vector<WatchKey>& keys) -> Outcome<uint64_t> {
    keys = {catalog_watch("")};
    reply.clear_services();
    const auto alloc = id.ok() ? snapshot.alloc(*id) : std::nullopt;
    if (!alloc) {
      call.absent();
      return endpoint::not_found("allocation");
    }
    STEPPE_TRY_VOID(call.authorise(alloc->ns()));
    add_registrations(catalog_.at(snapshot).find(id->text()), {}, call, reply);
    return catalog_.at(snapshot).index();
  };
  co_return co_await answer(core_, request.query(), call, reply.mutable_meta(), look);
}

bool Services::add_name_rules(const Snapshot& snapshot, const schema::CatalogWatchRequest& request,
                              schema::CatalogWatchReply& reply) {
  if (!request.has_name_rules_digest() || request.name_rules_digest() == names_.at(snapshot).digest()) return false;

  *reply.mutable_name_rules() = names_.at(snapshot);
  return true;
}

void Services::select_for(const Snapshot& snapshot, const NodeId& node, const schema::CatalogWatchRequest& request,
                          schema::CatalogWatchReply& reply, std::vector<WatchKey>& keys) {
  const schema::CatalogSelection& selection = request.selection();
  const topic::Set topics(selection.topics().begin(), selection.topics().end());
  std::vector<std::string> own_ids = set_ids_of_node(snapshot, node);
  own_ids.push_back(catalog::node_set_id(node.text()));
  catalog::Catalog::Sets selected = catalog::select_sets(catalog_.at(snapshot), topics, own_ids);

  reply.Clear();
  reply.set_whole(!selection.continues() || request.history() != catalog_.history());
  std::set<uint64_t> held;
  if (!reply.whole()) held.insert(selection.held().begin(), selection.held().end());
  const bool differs = catalog::add_differences(std::move(selected), std::move(held), kSelectionPage, reply);

  if (topics.contains(topic::kIntentions) &&
      (reply.whole() || request.intentions_index() != intentions_index(snapshot)))
    *reply.mutable_intentions() = connect_.intentions(snapshot);

  const bool lacks_rules = add_name_rules(snapshot, request, reply);
  const bool due = differs || lacks_rules || reply.whole() || reply.has_intentions() || !selection.waits();
  keys = due ? std::vector<WatchKey>() : watches_of(topics, node);
  if (!due) keys.push_back(name_rules_watch());
}

io::Task<Outcome<>> Services::watch(const schema::CatalogWatchRequest& request, const Call& call,
                                    schema::CatalogWatchReply& reply) {
  STEPPE_CO_TRY(const Uuid node_id, parse_id("node", request.node_id()));
  if (std::cmp_greater(request.selection().topics_size(), topic::kMostTopics))
    co_return endpoint::bad_request(std::format("a node follows at most {} topics", topic::kMostTopics));

  const uint64_t since = request.query().min_query_index();
  std::optional<uint64_t> answer_index;
  auto look = [&](const Snapshot& snapshot, std::vector<WatchKey>& keys) -> Outcome<uint64_t> {
    keys = {catalog_watch(""), name_rules_watch()};
    const auto node = snapshot.node(NodeId(node_id));
    if (!node || !node->proves(request.secret_id())) return endpoint::permission_denied();
    if (request.has_selection()) {
      select_for(snapshot, node->id(), request, reply, keys);
      return snapshot.index();
    }

    const catalog::Catalog& catalog = catalog_.at(snapshot);
    const auto changed =
        since != 0 && request.history() == catalog_.history() ? catalog_.changed_since(since) : std::nullopt;
    reply.Clear();
    if (changed && add_changes(catalog, *changed, reply)) {
      const uint64_t index = std::max(catalog.index(), since);
      const bool lacks_rules = add_name_rules(snapshot, request, reply);
      if (!lacks_rules && request.intentions_index() == intentions_index(snapshot)) return index;
      answer_index = index;
    } else {
      reply.Clear();
      add_page(catalog, request.after(), reply);
      add_name_rules(snapshot, request, reply);
      answer_index = snapshot.index();
    }

    *reply.mutable_intentions() = connect_.intentions(snapshot);
    return UINT64_MAX;  // answer at once, whatever index the node has
  };

  schema::QueryOptions options = request.query();
  if (request.has_selection()) options.set_min_query_index(UINT64_MAX);  // No index ends its wait.
  schema::QueryMeta meta;
  STEPPE_CO_TRY_VOID(co_await answer(core_, options, call, &meta, look));
  if (answer_index) meta.set_index(*answer_index);
  *reply.mutable_meta() = meta;
  reply.set_history(catalog_.history());
  for (const ServerInfo& server : core_.servers) {
    schema::CatalogServer& shown = *reply.add_servers();
    shown.set_name(server.name);
    shown.set_rpc_address(server.rpc_address);
    shown.set_leader(server.rpc_address == core_.leader_address || core_.servers.size() == 1);
  }
  co_return Outcome<>();
}

}  // namespace steppe::server
