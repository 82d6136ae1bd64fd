#include "agent/services/catalog/dns/demand.h"

namespace steppe::dns {
namespace {

constexpr Duration kTopicPatience = std::chrono::seconds(4);  // The C library waits for five.
constexpr Duration kReportUseAgain = std::chrono::minutes(10);

}  // namespace

void Demand::attach(Control* agent) {
  agent_ = agent;
  reported_.clear();
}

bool Demand::use(const std::string& name) {
  if (!topic::is_valid(name)) return true;

  const bool covered = topic::covers(settings_.topics, name);
  const auto last = reported_.find(name);
  const bool due = last == reported_.end() || loop_.now() - last->second > kReportUseAgain;
  if (agent_ == nullptr || (covered && !due)) return covered;

  if (reported_.size() > topic::kMostTopics) reported_.clear();
  if (agent_->send_want(name).ok() && due) reported_[name] = loop_.now();
  return covered;
}

io::Task<bool> Demand::wait_for(std::string name, std::stop_token stop) {
  const auto reported = reported_.find(name);
  const io::Deadline deadline{reported == reported_.end() ? loop_.now() : reported->second + kTopicPatience,
                              std::move(stop)};
  while (!topic::covers(settings_.topics, name)) {
    const Result<> changed = co_await changed_.wait(deadline);
    if (!changed.ok()) co_return false;
  }
  co_return true;
}

}  // namespace steppe::dns
