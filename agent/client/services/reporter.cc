#include "agent/client/services/reporter.h"

#include <utility>

#include "agent/schema/node.pb.h"
#include "agent/schema/rpc.pb.h"
#include "init/io/backoff.h"

namespace steppe::client {
namespace {

constexpr size_t kLargestReport = 1 << 20;
constexpr Duration kReportLimit = std::chrono::seconds(15), kBetweenReports = std::chrono::milliseconds(20);
constexpr io::Backoff::Steps kReportBackoff{2 * kBetweenReports, std::chrono::seconds(3)};

}  // namespace

void Reporter::set(const schema::ServiceSet& set) {
  const std::string& id = set.id();
  unsent_.insert(id);
  if (set.services().empty()) sets_.erase(id);
  else sets_[id] = set.SerializeAsString();
  changed_.set();
}

void Reporter::amend(const schema::ServiceSet& set) {
  const auto reported = sets_.find(set.id());
  if (reported != sets_.end() && !sending_ && !unsent_.contains(set.id())) reported->second = set.SerializeAsString();
}

void Reporter::repeat_all() {
  for (const auto& [id, set] : sets_) unsent_.insert(id);
  changed_.set();
}

void Reporter::repeat(const std::string& id) {
  unsent_.insert(id);
  changed_.set();
}

io::Task<Result<>> Reporter::flush(io::Deadline deadline) {
  while (sending_ || !unsent_.empty()) {
    const Result<> sent = co_await sent_.wait(deadline);
    if (!sent.ok()) co_return Error(Code::kUnavailable, "the servers do not have it yet; this node keeps trying");
  }
  co_return Result<>();
}

void Reporter::add_unsent(schema::CatalogReportRequest& request) {
  for (size_t bytes = 0; !unsent_.empty() && bytes < kLargestReport;) {
    const std::string id = unsent_.extract(unsent_.begin()).value();
    schema::ServiceSet& set = *request.add_sets();
    if (sets_.contains(id) && !set.ParseFromString(sets_.at(id))) {
      logger_.warn("services are not reported: they contain text that is not UTF-8", {{"set", id}});
      request.mutable_sets()->RemoveLast();
      continue;
    }
    set.set_id(id);
    bytes += set.ByteSizeLong();
  }
}

io::Task<void> Reporter::run(std::function<const schema::Node&()> node, std::stop_token stop) {
  io::Backoff backoff(loop_, rng_, kReportBackoff);
  // The router holds a call for seconds while there is no leader, so a report can arrive outdated. After a failed
  // call, send empty reports until one succeeds, and only then the current state.
  bool probing = false;
  while (!stop.stop_requested()) {
    changed_.reset();
    if (unsent_.empty()) {
      (void)co_await changed_.wait({.stop = stop});
      continue;
    }
    schema::CatalogReportRequest request;
    request.mutable_write()->set_region(region_);
    request.set_node_id(node().id());
    request.set_secret_id(node().secret_id());
    if (!probing) add_unsent(request);

    sending_ = true;
    endpoint::CallContext context{.home = &loop_,
                                  .token = Secret(request.secret_id()),
                                  .peer = {.role = endpoint::CertificateRole::kClient},
                                  .deadline = io::Deadline::in(loop_, kReportLimit, stop)};
    const auto done = co_await servers_.call<endpoint::Method::kCatalogReport>(request, std::move(context));
    sending_ = false;

    const bool probed = std::exchange(probing, !done.ok());
    if (probed && done.ok()) continue;

    if (done.ok()) backoff.reset();
    else if (backoff.failures() == 8) logger_.warn("services are not reported", {{"error", done.error().message()}});
    for (const schema::ServiceSet& set : request.sets()) {
      if (!done.ok()) unsent_.insert(set.id());
    }
    sent_.pulse();
    (void)co_await io::sleep_for(loop_, done.ok() ? kBetweenReports : backoff.next(), stop);
  }
}

}  // namespace steppe::client
