#include "agent/cluster/connections/edge_link.h"

#include <algorithm>

#include "agent/endpoint/edge_watch.h"
#include "agent/endpoint/remote.h"
#include "agent/schema/rpc.pb.h"

namespace steppe::connections {
namespace {

constexpr Duration kUsualWatchTime = std::chrono::minutes(5);
constexpr Duration kHurriedCall = std::chrono::seconds(5);  // An agent that shuts down gives its calls less.

// Returns null if the caller has asked for a shorter wait than the usual one.
std::unique_ptr<endpoint::Message> with_edge_wait(const endpoint::Message& request) {
  std::unique_ptr<endpoint::Message> copy(request.New());
  copy->CopyFrom(request);
  const auto* field = copy->GetDescriptor()->FindFieldByName("query");
  auto& query = static_cast<schema::QueryOptions&>(*copy->GetReflection()->MutableMessage(copy.get(), field));
  if (query.max_query_time_ns() > 0 && query.max_query_time_ns() < kUsualWatchTime.count()) return nullptr;

  query.set_max_query_time_ns(endpoint::kEdgeWatchTime.count());
  return copy;
}

class EdgeCaller final : public endpoint::Caller {
 public:
  EdgeCaller(io::Loop& loop, std::shared_ptr<rpc::Session> session, Duration patience)
      : loop_(loop), session_(std::move(session)), remote_(loop, session_), patience_(patience) {}

  io::Task<endpoint::Outcome<std::unique_ptr<endpoint::Message>>> call(endpoint::Method method,
                                                                       const endpoint::Message& request,
                                                                       endpoint::CallContext context) override {
    const MonoTime began = loop_.now();
    const Duration given = context.deadline.finite() ? context.deadline.at - began : Duration::zero();

    std::unique_ptr<endpoint::Message> watch;
    if (given > kUsualWatchTime && endpoint::is_standing_watch(method)) watch = with_edge_wait(request);
    const bool patient = given > kHurriedCall || method == endpoint::Method::kClusterEnroll;
    if (patient)
      context.deadline.at = std::max(context.deadline.at, began + (watch ? endpoint::kEdgeWatchLimit : patience_));

    const endpoint::Message& sent = watch ? *watch : request;
    auto reply = co_await remote_.call(method, sent, std::move(context));
    if (patient && !reply.ok() && reply.error().code() == Code::kTimeout && session_->last_heard() <= began)
      session_->close({});
    co_return reply;
  }

  io::Task<endpoint::Outcome<std::unique_ptr<endpoint::Stream>>> open(endpoint::Method method,
                                                                      const endpoint::Message& request,
                                                                      endpoint::CallContext context) override {
    return remote_.open(method, request, std::move(context));
  }

 private:
  io::Loop& loop_;
  const std::shared_ptr<rpc::Session> session_;
  endpoint::Remote remote_;
  const Duration patience_;
};

}  // namespace

Duration edge_patience(Duration ping_interval) {
  return std::clamp<Duration>(4 * ping_interval, std::chrono::seconds(15), std::chrono::minutes(1));
}

rpc::SessionLimits edge_limits(Duration ping_interval, EdgeEnd end) {
  rpc::SessionLimits limits;
  limits.keepalive = end == EdgeEnd::kNode ? ping_interval * 5 / 4 : ping_interval * 2;
  limits.silence = limits.keepalive + edge_patience(ping_interval);
  return limits;
}

rpc::SessionLimits edge_node_limits(Duration ping_interval, Duration idle_pings) {
  rpc::SessionLimits limits = edge_limits(ping_interval, EdgeEnd::kNode);
  if (idle_pings == Duration::zero()) return limits;

  limits.keepalive = std::min(limits.keepalive, idle_pings);
  limits.silence = limits.keepalive + edge_patience(ping_interval);
  return limits;
}

std::shared_ptr<endpoint::Caller> make_edge_caller(io::Loop& loop, std::shared_ptr<rpc::Session> session,
                                                   Duration ping_interval) {
  return std::make_shared<EdgeCaller>(loop, std::move(session), edge_patience(ping_interval));
}

}  // namespace steppe::connections
