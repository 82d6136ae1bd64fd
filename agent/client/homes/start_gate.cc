#include "agent/client/homes/start_gate.h"

#include <format>

#include "agent/client/hooks/start_retry.h"
#include "agent/model/edge.h"
#include "agent/model/group_data.h"
#include "agent/model/overlap/overlap.h"
#include "init/base/text.h"
#include "init/io/backoff.h"

namespace steppe::client {
namespace {

constexpr io::Backoff::Steps kGateBackoff{std::chrono::milliseconds(4), std::chrono::milliseconds(250)};
constexpr io::Backoff::Steps kGateRetry{std::chrono::milliseconds(20), std::chrono::seconds(3)};
// What passes in a moment is not worth one of the task's few events.
constexpr Duration kSilentWait = std::chrono::milliseconds(300);

bool is_earlier_namesake(const schema::Allocation& other, const schema::Allocation& alloc) {
  return other.create_index() < alloc.create_index() && other.name() == alloc.name() &&
         other.namespace_() == alloc.namespace_() && other.job_id() == alloc.job_id();
}

// The servers' word to stop an instance may arrive after its successor has.
bool is_leaving(const AllocRunner& other, const AllocRunner& own) {
  if (own.stopping()) return other.stopping() && other.alloc().create_index() < own.alloc().create_index();

  const bool has_canary = own.alloc().deployment_status().canary() || other.alloc().deployment_status().canary();
  return other.stopping() || (!has_canary && is_earlier_namesake(other.alloc(), own.alloc()));
}

// An edge node may lose its link between a stop and the next start. A predecessor that has run here has waited for its own.
bool knows_predecessors(const HomeNode& node, const schema::PredecessorRequest& request) {
  const schema::Allocation& alloc = node.allocs.at(request.successor())->alloc();
  if (!model::is_edge(*node.context.node) || model::has_sticky_disk(*group_of(alloc))) return false;
  if (request.by_name() && alloc.job().type() != "system") return false;

  const auto previous = node.allocs.find(alloc.previous_allocation());
  return previous != node.allocs.end() && std::ranges::any_of(previous->second->tasks(), &TaskRunner::ever_started);
}

bool overlaps_here(const HomeNode& node, const std::string& alloc_id) {
  const auto found = node.allocs.find(alloc_id);
  const schema::TaskGroup* group = found == node.allocs.end() ? nullptr : group_of(found->second->alloc());
  return group != nullptr && model::overlap_of(found->second->alloc().job(), *group).on_its_node;
}

io::Task<void> report_lasting(io::Loop& loop, const std::string& waiting_for, const StartGate::Report& report,
                              std::stop_token stop) {
  std::string reported;
  while ((co_await io::sleep_for(loop, kSilentWait, stop)).ok() && !stop.stop_requested()) {
    if (std::exchange(reported, waiting_for) != waiting_for) report(waiting_for);
  }
}

}  // namespace

std::set<int64_t> exclusive_ports(const schema::Allocation& alloc) {
  std::set<int64_t> ports;
  const auto add = [&](const auto& list) {
    for (const auto& port : list) {
      if (!port.ignore_collision()) ports.insert(port.value());
    }
  };

  add(alloc.allocated_resources().shared().ports());
  for (const auto& [name, task] : alloc.allocated_resources().tasks()) {
    for (const schema::NetworkResource& network : task.networks()) {
      add(network.reserved_ports());
      add(network.dynamic_ports());
    }
  }
  return ports;
}

// A failed look blocks the start too, because a second writer could corrupt the data.
io::Task<Result<>> StartGate::until_free(std::string alloc_id, Look look, Report report, std::stop_token stop) const {
  STEPPE_ASSERT(report != nullptr);
  const ClientContext& context = node_.context;
  std::string waiting_for;
  const auto show_error = [&](const Error& error) {
    waiting_for =
        std::format("the servers to confirm that no other allocation of this instance runs ({})", error.message());
  };

  io::Backoff poll(context.loop, context.rng, kGateBackoff);
  StartRetry retry(context.loop, context.rng, context.logger.with({{"alloc_id", alloc_id}}), kGateRetry, show_error);
  io::Scope reporting(context.loop);
  Result<> done;

  for (bool first = true; done.ok(); first = false) {
    const Result<std::string> blocker = co_await look();
    if (blocker.ok() && blocker->empty()) break;
    if (first) reporting.spawn(report_lasting(context.loop, waiting_for, report, reporting.token()));

    if (blocker.ok()) {
      waiting_for = *blocker;
      retry.reset();
      done = co_await poll.wait(stop);
    } else {
      done = co_await retry.pause(blocker.error(), stop);
    }
  }

  reporting.request_stop();
  co_await reporting.join();
  co_return done;
}

io::Task<Result<std::string>> StartGate::ask_for_predecessors(schema::PredecessorRequest& request,
                                                              Result<schema::PredecessorReply>& reply,
                                                              std::stop_token stop) const {
  if (reply.ok()) {
    const Duration limit = request.waiting_for().empty() ? HomeNode::kCallLimit : HomeNode::kWatchLimit;
    const Result<> asked = co_await node_.ask(request, *reply, limit, std::move(stop));
    if (asked.ok()) {
      request.set_waiting_for(reply->waiting_for());
      co_return reply->waiting_for();
    }

    request.clear_waiting_for();
    if (asked.error().code() != Code::kUnsupported) co_return asked.error();
    reply = asked.error();
  }

  const std::string& previous = node_.allocs.at(request.successor())->alloc().previous_allocation();
  if (!node_.context.unfinished(previous) || overlaps_here(node_, previous)) co_return std::string();
  co_return std::format("the previous allocation {:.8} to stop", previous);
}

io::Task<Result<schema::PredecessorReply>> StartGate::await_predecessors(schema::PredecessorRequest request,
                                                                         Report report, std::stop_token stop) {
  Result<schema::PredecessorReply> reply = schema::PredecessorReply();
  if (knows_predecessors(node_, request)) reply = Error(Code::kUnsupported, "the servers are not asked");
  const Look look = [&] { return ask_for_predecessors(request, reply, stop); };
  STEPPE_CO_TRY_VOID(co_await until_free(request.successor(), look, std::move(report), stop));
  co_return reply;
}

std::string StartGate::shared_with(const AllocRunner& other, const schema::Allocation& alloc,
                                   const std::vector<std::string>& paths) const {
  const std::set<int64_t> theirs = exclusive_ports(other.alloc());
  for (const int64_t port : exclusive_ports(alloc)) {
    if (theirs.contains(port)) return std::format("has port {}", port);
  }

  if (!paths.empty() && other.recovering()) return "may write to the same files";
  const auto written = written_.find(other.alloc().id());
  if (written == written_.end()) return {};
  for (const std::string& path : paths) {
    const auto overlaps = [&](const std::string& its) { return paths_overlap(path, its); };
    if (std::ranges::any_of(written->second, overlaps)) return "can write to " + path;
  }
  return {};
}

io::Task<Result<std::string>> StartGate::stopping_in_the_way(const std::string& alloc_id,
                                                             const std::vector<std::string>& paths) const {
  const AllocRunner& own = *node_.allocs.at(alloc_id);
  for (const auto& [id, other] : node_.allocs) {
    const bool dropped = unlisted_.contains(id) && !unlisted_.contains(alloc_id);
    if (id == alloc_id || (!dropped && !is_leaving(*other, own)) || other->finished()) continue;
    if (const std::string what = shared_with(*other, own.alloc(), paths); !what.empty())
      co_return std::format("allocation {:.8} to stop, which {}", id, what);
  }
  co_return std::string();
}

io::Task<Result<>> StartGate::await_stopping(std::string alloc_id, std::vector<std::string> paths, Report report,
                                             std::stop_token stop) {
  const Look look = [&] { return stopping_in_the_way(alloc_id, paths); };
  co_return co_await until_free(alloc_id, look, std::move(report), std::move(stop));
}

void StartGate::note_listed(const std::map<std::string, uint64_t>& listed) {
  unlisted_.clear();
  for (const auto& [id, runner] : node_.allocs) {
    if (!listed.contains(id)) unlisted_.insert(id);
  }
}

void StartGate::add_written(const std::string& alloc_id, const std::vector<std::string>& paths) {
  if (!paths.empty()) written_[alloc_id].insert(paths.begin(), paths.end());
}

void StartGate::describe(schema::Allocation& status) const {
  const auto wait = disk_waits_.find(status.id());
  if (wait != disk_waits_.end()) status.set_client_description(to_utf8("Its ephemeral disk waits for " + wait->second));
}

// The instances of system jobs have no records. One that was told to stop has been replaced, or has left this node.
bool StartGate::holds_last_disk(const AllocRunner& runner) const {
  const schema::Allocation& alloc = runner.alloc();
  const schema::TaskGroup* group = group_of(alloc);
  if (group == nullptr || !model::has_sticky_disk(*group)) return false;
  if (alloc.job().type() != "system") return records_.holds_sticky_disk(alloc);

  const auto took_it_later = [&](const auto& entry) {
    return is_earlier_namesake(alloc, entry.second->alloc()) && entry.second->has_directory() &&
           model::has_held_disk(*entry.second->status());
  };
  return runner.desired_to_run() && std::ranges::none_of(node_.allocs, took_it_later);
}

io::Task<std::set<std::string>> StartGate::choose_kept_disks(std::set<std::string> collected, std::stop_token stop) {
  schema::HomeReportRequest request;
  std::set<std::string> kept;
  for (const std::string& id : collected) {
    const auto runner = node_.allocs.find(id);
    if (runner == node_.allocs.end() || !holds_last_disk(*runner->second)) continue;

    const schema::Allocation& alloc = runner->second->alloc();
    schema::CollectedDisk& disk = *request.add_collected();
    disk.set_alloc_id(id);
    disk.set_namespace_(alloc.namespace_());
    disk.set_job_id(alloc.job_id());
    disk.set_task_group(alloc.task_group());
    disk.set_name(alloc.name());
    disk.set_job_create_index(alloc.job().create_index());
    kept.insert(id);
  }

  // Without an answer, all are kept until the next call.
  if (!kept.empty()) {
    schema::HomeReportReply reply;
    const Result<> asked = co_await node_.ask(std::move(request), reply, HomeNode::kCallLimit, std::move(stop));
    if (asked.ok() || asked.error().code() == Code::kUnsupported)
      std::erase_if(kept, [&](const std::string& id) { return !std::ranges::contains(reply.wanted_disks(), id); });
  }
  kept_disks_ = kept;
  co_return kept;
}

// The servers collect the allocations of a node that is away for long. A job that was purged has given its disk up.
std::string StartGate::unlisted_disk_holder(const schema::Allocation& alloc) const {
  const std::string& type = alloc.job().type();
  if (alloc.deployment_status().canary() || (type != "service" && type != "system")) return "";

  const schema::Allocation* newest = nullptr;
  for (const auto& [id, other] : node_.allocs) {
    const schema::Allocation& theirs = other->alloc();
    if (!unlisted_.contains(id) || !is_earlier_namesake(theirs, alloc) || !holds_last_disk(*other)) continue;
    if (theirs.job().create_index() != alloc.job().create_index()) continue;
    if (newest == nullptr || theirs.create_index() > newest->create_index()) newest = &theirs;
  }
  return newest == nullptr ? "" : newest->id();
}

io::Task<Result<DiskSource>> StartGate::find_disk(std::function<void(const std::string&)> changed, std::string alloc_id,
                                                  std::stop_token stop) {
  schema::PredecessorRequest request;
  request.set_successor(alloc_id);
  request.set_by_name(true);
  const Report report = [&](const std::string& what) {
    disk_waits_[alloc_id] = what;
    changed(alloc_id);
  };

  Result<schema::PredecessorReply> ended = co_await await_predecessors(std::move(request), report, std::move(stop));
  if (disk_waits_.erase(alloc_id) > 0) changed(alloc_id);
  STEPPE_CO_TRY(const schema::PredecessorReply reply, std::move(ended));

  DiskSource source{reply.disk_holder(), reply.disk_token()};
  const schema::Allocation& alloc = node_.allocs.at(alloc_id)->alloc();
  if (source.alloc_id.empty()) co_return DiskSource{unlisted_disk_holder(alloc)};

  // The servers may not know of a later holder: it was lost before it had reported, or a restore has dropped it.
  uint64_t newest = reply.disk_holder_index();

  // An instance that returns without its newest disk takes the one that it left here, which would be lost otherwise.
  if (source.token.empty() && !node_.allocs.contains(source.alloc_id) && !records_.is_released(alloc)) newest = 0;

  for (const auto& [id, other] : node_.allocs) {
    const schema::Allocation& theirs = other->alloc();
    if (!is_earlier_namesake(theirs, alloc) || theirs.create_index() <= newest) continue;
    if (theirs.deployment_status().canary() || !model::has_held_disk(*other->status())) continue;
    newest = theirs.create_index();
    source = {id};
  }
  co_return source;
}

}  // namespace steppe::client
