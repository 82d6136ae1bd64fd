#include "agent/telemetry/logging/log_tap.h"

#include <format>
#include <utility>

namespace steppe::agent {

std::string LogTap::Listener::take() {
  std::string text;
  const std::lock_guard lock(mutex_);
  if (lost_ > 0)
    text = std::format("[WARN]  {} lines were dropped: the reader is slower than the log\n", std::exchange(lost_, 0));
  for (const std::string& line : lines_) text += line;
  lines_.clear();
  return text;
}

void LogTap::Listener::add(const log::Record& record) {
  if (record.level < least_) return;
  std::string line = format_ == LogFormat::kJson ? render_json(record) : log::render(record);
  const std::lock_guard lock(mutex_);
  lines_.push_back(std::move(line));
  if (lines_.size() <= kMostLines) return;
  lines_.pop_front();
  ++lost_;
}

void LogTap::write(const log::Record& record) {
  if (static_cast<int>(record.level) >= least_) {
    for (const std::shared_ptr<log::Sink>& sink : next_) sink->write(record);

    constexpr size_t kLongestRecentLine = 1024;
    std::string line = log::render(record).substr(0, kLongestRecentLine);
    const std::lock_guard lock(mutex_);
    recent_.push_back(std::move(line));
    if (recent_.size() > kMostLines) recent_.pop_front();
  }
  if (!listening_) return;
  const std::lock_guard lock(mutex_);
  std::erase_if(listeners_, [&](const std::weak_ptr<Listener>& one) {
    const std::shared_ptr<Listener> listener = one.lock();
    if (listener) listener->add(record);
    return !listener;
  });
  listening_ = !listeners_.empty();
}

std::vector<std::string> LogTap::recent() {
  const std::lock_guard lock(mutex_);
  return {recent_.begin(), recent_.end()};
}

std::shared_ptr<LogTap::Listener> LogTap::listen(log::Level least, LogFormat format) {
  auto listener = std::make_shared<Listener>(least, format);
  const std::lock_guard lock(mutex_);
  listeners_.push_back(listener);
  listening_ = true;
  return listener;
}

}  // namespace steppe::agent
