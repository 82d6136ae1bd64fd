#include "agent/logs/forward/host_feeds.h"

#include "agent/lib/http_message/message.h"
#include "agent/logs/forward/kernel_feed.h"
#include "init/io/scope.h"

namespace steppe::logs {

HostFeeds::HostFeeds(const std::vector<Receiver>& receivers) {
  for (const Receiver& receiver : receivers) {
    if (receiver.agent) of_agent_.emplace_back(receiver, std::make_shared<AgentFeed>());
    if (receiver.changes) of_changes_.emplace_back(receiver, std::make_shared<AgentFeed>("changes"));
    if (receiver.kernel) of_kernel_.push_back(receiver);
  }
}

std::vector<std::shared_ptr<log::Sink>> HostFeeds::sinks() const {
  std::vector<std::shared_ptr<log::Sink>> out;
  out.reserve(of_agent_.size());
  for (const auto& [receiver, feed] : of_agent_) out.push_back(feed);
  return out;
}

void HostFeeds::add_change(const Line& line, AgentFeed::Worth worth) const {
  for (const auto& [receiver, feed] : of_changes_) feed->add(line, worth);
}

io::Task<void> HostFeeds::run(ForwardContext& context, std::stop_token stop) {
  io::Scope scope(context.loop);
  for (const auto& [receiver, feed] : of_agent_) scope.spawn(forward(context, receiver, feed, stop));
  for (const auto& [receiver, feed] : of_changes_) scope.spawn(forward(context, receiver, feed, stop));

  for (const Receiver& receiver : of_kernel_) {
    const RecordFile file{context.records_dir, "kernel." + http::percent_encode(receiver.name)};
    scope.spawn(forward(context, receiver, std::make_shared<KernelFeed>(context.loop, file), stop));
  }
  co_await scope.join();
}

}  // namespace steppe::logs
