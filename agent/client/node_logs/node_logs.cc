#include "agent/client/node_logs/node_logs.h"

#include <format>

#include "agent/client/node_logs/logging_block.h"
#include "agent/lib/http_message/message.h"
#include "agent/logs/forward/task_feed.h"
#include "agent/logs/pages.h"
#include "agent/logs/search.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/codec.h"
#include "init/base/or_default.h"
#include "init/base/text.h"
#include "init/io/hang_guard.h"
#include "init/io/path_file.h"
#include "init/io/posix_net.h"

namespace steppe::client {
namespace {

constexpr size_t kSearchesAtOnce = 2;
constexpr Duration kSearchLimit = std::chrono::seconds(10);
constexpr Duration kFollowersPause = std::chrono::seconds(5);  // at most, between two of its rounds
constexpr std::string_view kRoutePrefix = "route.";

std::string route_name(const schema::OutputRoute& route) {
  return std::format("{}{}.{}", kRoutePrefix, route.alloc_id(), route.task());
}

// (blocks) Removes those that the node no longer allows.
std::vector<schema::OutputRoute> saved_routes(const std::string& directory, const logs::Settings& settings) {
  std::vector<schema::OutputRoute> routes;
  for (const std::string& name : or_default(io::list_path(directory))) {
    if (!name.starts_with(kRoutePrefix)) continue;

    const logs::RecordFile file{directory, name};
    schema::OutputRoute route = file.read().route();
    if (receiver_for(route, settings).ok()) routes.push_back(std::move(route));
    else (void)file.remove();
  }
  return routes;
}

}  // namespace

NodeLogs::NodeLogs(Parts parts)
    : parts_(std::move(parts)),
      network_(io::make_posix_network(parts_.loop)),
      forwarding_{parts_.loop,      *network_,          parts_.rng,    parts_.logger, parts_.host.counters(),
                  parts_.node_name, parts_.records_dir, parts_.catalog},
      retention_(parts_.loop, parts_.logger, parts_.settings, parts_.alloc_dir),
      searches_(parts_.loop, kSearchesAtOnce),
      scope_(parts_.loop) {
  forwarding_.edge = parts_.settings.edge;
}

void NodeLogs::serve(Client& client, endpoint::Dispatcher& dispatcher) {
  client_ = &client;
  forwarding_.troubles_changed = [this] {
    client_->set_log_trouble(forwarding_.troubles.empty() ? "" : to_utf8(*forwarding_.troubles.begin()));
  };
  failures_.emplace(client, parts_.servers, parts_.rng);

  dispatcher.add<endpoint::Method::kClientLogsSearch>(
      parts_.loop,
      [this](const auto& request, const auto& call, auto& reply) { return search(request, call.deadline(), reply); });
}

io::Task<void> NodeLogs::run(std::stop_token stop) {
  const std::stop_callback relay(stop, [this] {
    scope_.request_stop();
    for (auto& [name, active] : routes_) active.stop.request_stop();
  });

  scope_.spawn(retention_.run(stop));
  scope_.spawn(failures_->run(stop));
  scope_.spawn(parts_.host.run(forwarding_, stop));
  scope_.spawn(resume_routes());

  for (const logs::Receiver& receiver : parts_.settings.receivers) {
    if (!receiver.tasks) continue;
    const logs::RecordFile file{parts_.records_dir, "tasks." + http::percent_encode(receiver.name)};
    auto feed = std::make_shared<logs::TaskFeed>(parts_.alloc_dir, file, [this] { return sources(""); });
    scope_.spawn(logs::forward(forwarding_, receiver, std::move(feed), stop));
  }
  co_await scope_.join();
}

std::vector<logs::Source> NodeLogs::sources(const std::string& alloc_prefix) const {
  std::vector<logs::Source> out;
  const auto& present = client_->allocs();
  for (auto at = present.lower_bound(alloc_prefix); at != present.end() && at->first.starts_with(alloc_prefix); ++at) {
    const schema::Allocation& alloc = at->second->alloc();
    for (const auto& task : at->second->tasks()) {
      out.push_back({alloc.namespace_(), alloc.job_id(), alloc.job().parent_id(), alloc.task_group(), alloc.id(),
                     task->name(), task->snapshot().state() == "dead"});
    }
  }

  const logs::KeptRecords& kept = retention_.records();
  for (auto at = kept.lower_bound(alloc_prefix); at != kept.end() && at->first.starts_with(alloc_prefix); ++at) {
    const auto& [id, record] = *at;
    if (present.contains(id)) continue;
    for (const std::string& task : record.tasks())
      out.push_back({record.space(), record.job_id(), record.parent_id(), record.group(), id, task, true, true});
  }
  return out;
}

// A task that has ended, or whose executor is of an earlier release, holds nothing back. So errors are ignored.
io::Task<void> NodeLogs::write_held_output(const std::vector<logs::Source>& of, MonoTime until) {
  for (const logs::Source& source : of) {
    AllocRunner* alloc = source.ended || client_->left() ? nullptr : client_->find(source.alloc_id);
    TaskRunner* task = alloc == nullptr ? nullptr : alloc->task(source.task);
    if (task != nullptr) (void)co_await task->write_logs(until);
  }
}

// On a thread of its own, so that no start or stop of a task waits for a search.
io::Task<endpoint::Outcome<>> NodeLogs::search(const schema::NodeOutputRequest& request, io::Deadline deadline,
                                               schema::NodeOutputReply& reply) {
  // A follower would lose its positions in the allocations that are not listed yet.
  const auto recovering = [](const auto& entry) { return entry.second->recovering(); };
  if (!client_->ready() || client_->left() || std::ranges::any_of(client_->allocs(), recovering))
    co_return Error(Code::kUnavailable, "its agent is starting or stopping");

  std::vector<logs::Source> selected = sources(request.search().alloc_id());
  std::erase_if(selected, [&](const logs::Source& source) { return !logs::selects(request, source); });
  if (selected.empty()) co_return endpoint::Outcome<>();

  const MonoTime read_until = parts_.loop.now() + (request.search().follow() ? kFollowersPause : Duration::zero());
  if (parts_.settings.output_wait() > Duration::zero() && request.page().ends().empty())
    co_await write_held_output(selected, read_until);

  const io::Deadline limit = io::Deadline::in(parts_.loop, kSearchLimit, deadline.stop);
  STEPPE_CO_TRY(const auto turn, co_await searches_.take(limit));
  auto work = [alloc_dir = parts_.alloc_dir, selected = std::move(selected), request, limit, &clock = parts_.clock] {
    const auto out_of_time = [&] { return limit.stop.stop_requested() || clock.now() >= limit.at; };
    if (request.has_page())
      return Result<schema::NodeOutputReply>(logs::read_page(alloc_dir, selected, request, out_of_time));
    return logs::search(alloc_dir, selected, request, out_of_time);
  };

  io::HangGuard guard(parts_.loop);
  STEPPE_CO_TRY(reply, co_await guard.run(std::move(work), std::move(deadline)));
  co_return endpoint::Outcome<>();
}

void NodeLogs::alloc_changed(const std::string& alloc_id) {
  if (const AllocRunner* alloc = client_->find(alloc_id); alloc != nullptr && !alloc->destroyed())
    failures_->look_at(*alloc);
}

io::Task<void> NodeLogs::before_removal(std::string alloc_id) {
  failures_->forget(alloc_id);
  co_await retention_.keep(sources(alloc_id));
}

std::unique_ptr<TaskHook> NodeLogs::make_hook(const TaskHookContext& context, const TaskInput& input) {
  return make_logging_hook(context, input, std::bind_front(&NodeLogs::start_route, this));
}

// A task that has ended has no hook to start its route, and may still have lines to send.
io::Task<void> NodeLogs::resume_routes() {
  const auto read = [this] { return saved_routes(parts_.records_dir, parts_.settings); };
  const std::vector<schema::OutputRoute> routes = co_await io::run_blocking(parts_.loop, read);
  for (const schema::OutputRoute& route : routes) {
    if (!routes_.contains(route_name(route))) (void)start_route(route);
  }
}

Result<> NodeLogs::start_route(const schema::OutputRoute& route) {
  STEPPE_TRY(logs::Receiver receiver, receiver_for(route, parts_.settings));
  if (scope_.token().stop_requested()) return {};

  const auto [at, added] = routes_.try_emplace(route_name(route));
  ActiveRoute& active = at->second;
  if (schema::write_json(active.route, {.redact = false}) == schema::write_json(route, {.redact = false})) return {};

  active.stop.request_stop();
  active = {route, std::move(receiver), {}};
  if (added) scope_.spawn(run_route(at->first));
  return {};
}

// Begins again whenever the route is replaced, as when a template gives the task another address.
io::Task<void> NodeLogs::run_route(std::string name) {
  for (bool replaced = true; replaced;) {
    const ActiveRoute active = routes_.at(name);
    const auto own_task = [&] {
      std::vector<logs::Source> tasks = sources(active.route.alloc_id());
      std::erase_if(tasks, [&](const logs::Source& source) { return source.task != active.route.task(); });
      return tasks;
    };

    const logs::RecordFile file{parts_.records_dir, name};
    auto feed = std::make_shared<logs::TaskFeed>(parts_.alloc_dir, file, own_task, active.route);
    co_await logs::forward(forwarding_, active.receiver, std::move(feed), active.stop.get_token());
    replaced = routes_.at(name).stop != active.stop;
  }
  routes_.erase(name);
}

}  // namespace steppe::client
