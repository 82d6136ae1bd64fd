#include "agent/logs/forward/agent_feed.h"

#include "agent/logs/search.h"
#include "init/base/text.h"

namespace steppe::logs {
namespace {

constexpr size_t kMostWaitingBytes = 1 << 20;

int severity_of(log::Level level) {
  if (level == log::Level::kError) return kSeverityError;
  if (level == log::Level::kWarn) return kSeverityWarning;
  return level == log::Level::kInfo ? kSeverityInfo : kSeverityDebug;
}

}  // namespace

Line AgentFeed::take_oldest() {
  Line line = std::move(lines_.front());
  lines_.pop_front();
  bytes_ -= line.text.size();
  return line;
}

void AgentFeed::write(const log::Record& record) {
  const std::string rendered = log::render(record);
  const std::string_view without_time = trim(rendered).substr(rendered.find(' ') + 1, kLongestLine);
  add({record.time, severity_of(record.level), std::string(without_time)}, Worth::kFull);
}

void AgentFeed::add(Line line, Worth worth) {
  const std::lock_guard lock(mutex_);
  if (worth == Worth::kMinor && bytes_ > kMostWaitingBytes / 2) {
    ++dropped_;
    return;
  }

  bytes_ += line.text.size();
  lines_.push_back(std::move(line));
  for (; bytes_ > kMostWaitingBytes; ++dropped_) take_oldest();
}

Result<Batch> AgentFeed::next() {
  Batch batch{.groups = {{"steppe", {{"source", source_}}}}, .dropped = stalled()};
  std::vector<Line>& lines = batch.groups[0].lines;

  const std::lock_guard lock(mutex_);
  while (!lines_.empty() && lines.size() < Batch::kMostLines) lines.push_back(take_oldest());
  batch.more = !lines_.empty();
  return batch;
}

uint64_t AgentFeed::stalled() {
  const std::lock_guard lock(mutex_);
  return std::exchange(dropped_, 0);
}

}  // namespace steppe::logs
