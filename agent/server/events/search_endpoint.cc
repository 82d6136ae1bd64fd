#include "agent/server/events/search_endpoint.h"

#include <algorithm>
#include <format>
#include <map>
#include <set>
#include <tuple>

#include "agent/endpoint/denial.h"
#include "agent/schema/api.pb.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/node.pb.h"
#include "agent/server/core/led.h"
#include "agent/server/core/namespace_rules.h"
#include "agent/server/core/query.h"
#include "agent/server/events/read_rights.h"
#include "agent/server/tenancy/variable_rules.h"
#include "agent/state/job_key.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/rows.h"
#include "init/base/text.h"

namespace steppe::server {

using endpoint::Method;
using endpoint::Outcome;
using state::Snapshot;
using state::Table;

namespace {

// What there is to search, by the names that programs ask with. Those without a table are found by prefix alone.
struct Context {
  std::string_view name;
  std::optional<Table> table;
  bool by_uuid;  // its ids are UUIDs, and so is what finds them
};
constexpr Context kContexts[] = {
    {"allocs", Table::kAllocs, true},
    {"jobs", Table::kJobs, false},
    {"nodes", Table::kNodes, true},
    {"node_pools", Table::kNodePools, false},
    {"evals", Table::kEvals, true},
    {"deployment", Table::kDeployments, true},
    {"plugins", std::nullopt, false},
    {"volumes", std::nullopt, false},
    {"scaling_policy", std::nullopt, false},
    {"vars", Table::kItems, false},
    {"namespaces", Table::kClusterMeta, false},
    {"host_volumes", std::nullopt, true},
};
constexpr size_t kMostByPrefix = 20;   // of a context

Readable readable_of(std::string_view context) {
  if (context == "all") return Readable::kAnything;
  if (context == "nodes") return Readable::kNodes;
  if (context == "node_pools") return Readable::kNodePools;
  return context == "vars" || context == "namespaces" || context.ends_with("volumes") ? Readable::kNamespaced
                                                                                      : Readable::kJobs;
}

// Who reads jobs may name any context, and finds in it what it may see.
bool may_search(const endpoint::Call& call, std::string_view context) {
  if (context == "all" && may_ask_for(call, Readable::kNamespaced)) return true;
  return may_ask_for(call, Readable::kJobs) || may_ask_for(call, readable_of(context));
}

Outcome<std::vector<Context>> contexts_of(const std::string& name) {
  std::vector<Context> wanted;
  std::string all;
  for (const Context& context : kContexts) {
    all += (all.empty() ? "" : " ") + std::string(context.name);
    if (name == "all" || name == context.name) wanted.push_back(context);
  }
  if (!wanted.empty()) return wanted;
  return endpoint::rpc_error(
      std::format("context must be one of [{}] or 'all' for all contexts; got \"{}\"", all, name));
}

// Names and ids one after the other, until there are enough.
class Collector {
 public:
  explicit Collector(std::string_view prefix) : prefix_(prefix) {}

  // False once no more are wanted.
  bool add(std::string_view id) {
    if (!id.starts_with(prefix_)) return true;
    truncated = ids.size() == kMostByPrefix;
    if (!truncated) ids.emplace_back(id);
    return !truncated;
  }

  std::vector<std::string> ids;
  bool truncated = false;

 private:
  std::string_view prefix_;
};

// The longest part of a prefix that the tables of UUIDs take; nothing for what begins no UUID.
std::optional<IdPrefix> uuid_prefix(std::string prefix) {
  const auto digits = std::ranges::count_if(prefix, [](char c) { return c != '-'; });
  if (digits % 2 != 0) {
    while (prefix.back() == '-') prefix.pop_back();
    prefix.pop_back();
  }
  Outcome<IdPrefix> parsed = IdPrefix::parse(lower(prefix));
  if (!parsed.ok()) return std::nullopt;
  return *std::move(parsed);
}

// Rows of UUIDs from the prefix on, as far as it goes.
template <class View>
auto visit_ids(const endpoint::Call& call, const IdPrefix& prefix, Collector& found) {
  return [&](const View& view) {
    if (!prefix.matches(view.id())) return false;
    if constexpr (requires { view.ns(); }) {
      if ((call.space() != "*" && view.ns() != call.space()) || !may_read_jobs(call, view.ns())) return true;
    }
    return found.add(view.id().text());
  };
}

bool may_read_nodes(const endpoint::Call& call) { return call.identity().allows(endpoint::Capability::kNodeRead, ""); }
bool may_read_pool(const endpoint::Call& call, const schema::NodePool& pool) {
  return call.identity().allows_pool(endpoint::Capability::kNodePoolRead, pool.name());
}

bool may_list_variable(const endpoint::Call& call, const VariableRow& row) {
  return call.identity().allows_variable(endpoint::VariableAccess::kList, row.space(), row.path());
}

void find_uuids(const Snapshot& snapshot, const endpoint::Call& call, Table table, const IdPrefix& prefix,
                Collector& found) {
  const Uuid from = prefix.first();
  const auto order = state::Order::kForward;
  if (table == Table::kAllocs) {
    snapshot.each_alloc(AllocId(from), order, visit_ids<state::AllocView>(call, prefix, found));
  } else if (table == Table::kEvals) {
    snapshot.each_eval(EvalId(from), order, visit_ids<state::EvalView>(call, prefix, found));
  } else if (table == Table::kDeployments) {
    snapshot.each_deployment(DeploymentId(from), order, visit_ids<state::DeploymentView>(call, prefix, found));
  } else if (table == Table::kNodes && may_read_nodes(call)) {
    snapshot.each_node(NodeId(from), order, visit_ids<state::NodeView>(call, prefix, found));
  }
}

void find_names(const Snapshot& snapshot, const endpoint::Call& call, Table table, const std::string& prefix,
                Collector& found) {
  if (table == Table::kJobs) {
    const bool everywhere = call.space() == "*";
    snapshot.each_job(everywhere ? std::string() : state::job_key(call.space(), prefix), state::Order::kForward,
                      [&](const state::JobView& job) {
                        if (!everywhere && (job.ns() != call.space() || !job.id().starts_with(prefix))) return false;
                        return !may_read_jobs(call, job.ns()) || found.add(job.id());
                      });
  } else if (table == Table::kNodePools) {
    snapshot.each_node_pool(prefix, state::Order::kForward, [&](const schema::NodePool& pool) {
      return pool.name().starts_with(prefix) && (!may_read_pool(call, pool) || found.add(pool.name()));
    });
  } else if (table == Table::kItems) {
    each_variable(snapshot, {call.space(), prefix},
                  [&](const VariableRow& row) { return !may_list_variable(call, row) || found.add(row.path()); });
  } else {
    for (const std::string& name : namespace_names(snapshot)) {
      if (call.identity().sees_namespace(name) && !found.add(name)) break;
    }
  }
}

// The contexts whose rows are items of agent/volumes.
void find_storage(const Snapshot& snapshot, const endpoint::Call& call, std::string_view context, Collector& found) {
  using enum endpoint::Capability;
  const auto shown = [&](const std::string& space, endpoint::Capability capability) {
    return (call.space() == "*" || call.space() == space) && call.identity().allows(capability, space);
  };
  std::set<std::string> ids;
  if (context == "host_volumes") {
    for (const auto& one : tables::kHostVolumes.list(snapshot)) {
      if (shown(one.namespace_(), kHostVolumeRead)) ids.insert(one.id());
    }
  } else if (context == "volumes") {
    for (const auto& one : tables::kCsiVolumes.list(snapshot)) {
      if (shown(one.namespace_(), kCsiListVolume) || shown(one.namespace_(), kCsiReadVolume)) ids.insert(one.id());
    }
  } else if (context == "plugins" && call.identity().allows(kPluginList, {})) {
    for (const auto& one : tables::kCsiPlugins.list(snapshot)) ids.insert(one.plugin_id());
  }
  for (const std::string& id : ids) {
    if (!found.add(id)) break;
  }
}

struct PartMatch {
  size_t at = 0;  // where in the name it begins: earlier is better
  std::string name;
  std::vector<std::string> scope;
  std::tuple<size_t, size_t, std::string_view> rank() const { return {at, name.size(), name}; }
};

// What has a part of a name in it, by context. Jobs bring contexts of their own: their groups, tasks, services, commands.
class PartSearch {
 public:
  PartSearch(std::string text, const SearchLimits& limits) : limits(limits), text_(std::move(text)) {}

  const SearchLimits limits;

  void look(const std::string& context, const std::string& name, std::vector<std::string> scope) {
    const size_t at = lower(name).find(text_);
    if (at == std::string::npos || name.empty()) return;
    std::vector<PartMatch>& found = found_[context];
    if (found.size() == limits.results) truncated_[context] = true;
    else found.push_back({at, name, std::move(scope)});
  }

  void look(const schema::Job& job) {
    look("jobs", job.name(), {job.namespace_(), job.id()});
    for (const schema::TaskGroup& group : job.task_groups()) {
      look("groups", group.name(), {job.namespace_(), job.id()});
      for (const schema::Service& service : group.services()) {
        look("services", service.name(), {job.namespace_(), job.id(), group.name()});
      }
      for (const schema::Task& task : group.tasks()) look(job, group, task);
    }
  }

  void truncate(const std::string& context) { truncated_[context] = true; }

  void fill(schema::FuzzySearchReply& reply) {
    for (auto& [context, matches] : found_) {
      std::ranges::sort(matches, {}, &PartMatch::rank);
      schema::FuzzyMatchList& list = (*reply.mutable_matches())[context];
      for (PartMatch& match : matches) {
        schema::FuzzyMatch& out = *list.add_items();
        out.set_id(std::move(match.name));
        for (std::string& part : match.scope) out.add_scope(std::move(part));
      }
    }
    for (const auto& [context, truncated] : truncated_) (*reply.mutable_truncations())[context] = truncated;
  }

 private:
  void look(const schema::Job& job, const schema::TaskGroup& group, const schema::Task& task) {
    look("tasks", task.name(), {job.namespace_(), job.id(), group.name()});
    const std::vector<std::string> scope{job.namespace_(), job.id(), group.name(), task.name()};
    for (const schema::Service& service : task.services()) look("services", service.name(), scope);
    const bool runs_command = task.driver() == "exec" || task.driver() == "raw_exec";
    const std::string key = runs_command ? "command" : task.driver() == "java" ? "class" : "image";
    const auto value = task.config().find(key);
    if (value == task.config().end()) return;
    look(runs_command ? "commands" : key == "class" ? "classes" : "images", value->second.text(), scope);
  }

  const std::string text_;
  std::map<std::string, std::vector<PartMatch>> found_;
  std::map<std::string, bool> truncated_;
};

// Calls look(view) for rows until there were enough, and says whether more are left.
template <class View, class Look>
auto visit_some(size_t& left, bool& more, Look look) {
  return [&left, &more, look](const View& view) {
    more = left == 0;
    if (more) return false;
    left -= look(view) ? 1 : 0;
    return true;
  };
}

void look_at_context(const Snapshot& snapshot, const endpoint::Call& call, const Context& context, PartSearch& search) {
  size_t left = search.limits.rows_read;
  bool more = false;
  const auto order = state::Order::kForward;
  const auto readable = [&](std::string_view ns) {
    return (call.space() == "*" || ns == call.space()) && may_read_jobs(call, ns);
  };
  switch (*context.table) {
    case Table::kJobs:
      snapshot.each_job("", order, visit_some<state::JobView>(left, more, [&](const state::JobView& job) {
                          if (!readable(job.ns())) return false;
                          search.look(job.decode());
                          return true;
                        }));
      break;
    case Table::kAllocs:
      snapshot.each_alloc({}, order, visit_some<state::AllocView>(left, more, [&](const state::AllocView& alloc) {
                            if (!readable(alloc.ns())) return false;
                            search.look("allocs", alloc.name(), {std::string(alloc.ns()), alloc.id().text()});
                            return true;
                          }));
      break;
    case Table::kNodes:
      if (!may_read_nodes(call)) return;
      snapshot.each_node({}, order, visit_some<state::NodeView>(left, more, [&](const state::NodeView& node) {
                           search.look("nodes", std::string(node.name()), {node.id().text()});
                           return true;
                         }));
      break;
    case Table::kNodePools:
      snapshot.each_node_pool("", order, visit_some<schema::NodePool>(left, more, [&](const schema::NodePool& pool) {
                                if (!may_read_pool(call, pool)) return false;
                                search.look("node_pools", pool.name(), {pool.name()});
                                return true;
                              }));
      break;
    case Table::kItems:
      each_variable(snapshot, {.space = call.space()}, visit_some<VariableRow>(left, more, [&](const VariableRow& row) {
                      if (!may_list_variable(call, row)) return false;
                      const std::string path(row.path());
                      search.look("vars", path, {std::string(row.space()), path});
                      return true;
                    }));
      break;
    default:
      for (const std::string& name : namespace_names(snapshot)) {
        if (call.identity().sees_namespace(name)) search.look("namespaces", name, {});
      }
      break;
  }
  if (more) search.truncate(std::string(context.name));
}

}  // namespace

io::Task<Outcome<>> SearchEndpoint::by_prefix(const schema::SearchRequest& request, const Call& call,
                                              schema::SearchReply& reply) {
  if (!may_search(call, request.context()))
    co_return endpoint::denied(call.identity(), endpoint::lack_of({endpoint::Capability::kReadJob}, call.space()));
  const std::string& prefix = request.query().prefix();
  STEPPE_CO_TRY(const std::vector<Context> wanted, contexts_of(request.context()));
  const std::optional<IdPrefix> ids = uuid_prefix(prefix);
  const Snapshot snapshot = core_.store.snapshot();
  uint64_t index = 0;
  for (const Context& context : wanted) {
    if (context.by_uuid && !ids) continue;
    Collector found(prefix);
    if (context.table) {
      index = std::max(index, snapshot.table_index(*context.table));
      if (context.by_uuid) find_uuids(snapshot, call, *context.table, *ids, found);
      else find_names(snapshot, call, *context.table, prefix, found);
    } else {
      find_storage(snapshot, call, context.name, found);
    }
    schema::StringList& matches = (*reply.mutable_matches())[std::string(context.name)];
    for (std::string& id : found.ids) matches.add_items(std::move(id));
    (*reply.mutable_truncations())[std::string(context.name)] = found.truncated;
  }
  reply.mutable_meta()->set_index(index);
  reply.mutable_meta()->set_known_leader(core_.leader || core_.leader_known);
  co_return Outcome<>();
}

io::Task<Outcome<>> SearchEndpoint::by_part(const schema::FuzzySearchRequest& request, const Call& call,
                                            schema::FuzzySearchReply& reply) {
  if (!may_search(call, request.context()))
    co_return endpoint::denied(call.identity(), endpoint::lack_of({endpoint::Capability::kReadJob}, call.space()));
  const SearchLimits& limits = core_.settings.search;
  if (!limits.fuzzy) co_return endpoint::rpc_error("fuzzy search is not enabled");
  if (request.text().size() < limits.shortest_term) {
    co_return endpoint::rpc_error(std::format("fuzzy search query must be at least {} characters, got {}",
                                              limits.shortest_term, request.text().size()));
  }
  STEPPE_CO_TRY(const std::vector<Context> wanted, contexts_of(request.context()));
  const std::optional<IdPrefix> ids = uuid_prefix(request.text());
  const Snapshot snapshot = core_.store.snapshot();
  PartSearch search(lower(request.text()), limits);
  uint64_t index = 0;
  for (const Context& context : wanted) {
    (*reply.mutable_truncations())[std::string(context.name)] = false;
    if (!context.table) continue;
    index = std::max(index, snapshot.table_index(*context.table));
    // These have no names: their ids are found by how they begin.
    if (*context.table != Table::kEvals && *context.table != Table::kDeployments) {
      look_at_context(snapshot, call, context, search);
      continue;
    }
    Collector found(request.text());
    if (ids) find_uuids(snapshot, call, *context.table, *ids, found);
    schema::FuzzyMatchList& matches = (*reply.mutable_matches())[std::string(context.name)];
    for (std::string& id : found.ids) matches.add_items()->set_id(std::move(id));
    (*reply.mutable_truncations())[std::string(context.name)] = found.truncated;
  }
  search.fill(reply);
  reply.mutable_meta()->set_index(index);
  reply.mutable_meta()->set_known_leader(core_.leader || core_.leader_known);
  co_return Outcome<>();
}

void SearchEndpoint::add_methods(endpoint::Dispatcher& dispatcher) {
  const LedMethods methods{dispatcher, core_, *this};
  methods.add<Method::kSearchPrefixSearch>(&SearchEndpoint::by_prefix);
  methods.add<Method::kSearchFuzzySearch>(&SearchEndpoint::by_part);
}

}  // namespace steppe::server
