#include "agent/client/api/week_keeper.h"

#include <format>

#include "agent/client/metric_history/week_file.h"

namespace steppe::client {
namespace {

constexpr Duration kWeekDiskLimit = std::chrono::seconds(3), kWeekReadRetry = std::chrono::minutes(1);

schema::WeekHour blank_hour(uint64_t sequence, int64_t unix_hour) {
  schema::WeekHour hour;
  hour.set_sequence(sequence);
  hour.set_unix_hour(unix_hour);
  return hour;
}

// (blocks) The newest slot if it is of this hour, and else a blank one behind it.
Result<schema::WeekHour> hour_to_continue(const std::string& state_dir, int64_t unix_hour) {
  std::optional<schema::WeekHour> newest;
  STEPPE_TRY_VOID(each_week_hour(state_dir, [&](const schema::WeekHour& hour) {
    if (!newest || hour.sequence() > newest->sequence()) newest = hour;
  }));

  if (newest && newest->unix_hour() == unix_hour) return *newest;
  return blank_hour(newest ? newest->sequence() + 1 : 0, unix_hour);
}

}  // namespace

io::Task<void> WeekKeeper::advance() {
  round_ = loop_.wall();
  const int64_t unix_hour = unix_hour_of(round_);

  if (!hour_ && loop_.now() >= next_read_) {
    next_read_ = loop_.now() + kWeekReadRetry;
    auto read = [state_dir = state_dir_, unix_hour] { return hour_to_continue(state_dir, unix_hour); };
    const Result<schema::WeekHour> found = co_await disk_.run(std::move(read), io::Deadline::in(loop_, kWeekDiskLimit));
    if (found.ok()) hour_.emplace(*found);
    else logger_.warn("the node's history of a week cannot be read", {{"error", found.error()}});
  } else if (hour_ && hour_->unix_hour() != unix_hour) {
    co_await save();
    hour_ = GatheredHour(blank_hour(hour_->sequence() + 1, unix_hour));
  }
}

void WeekKeeper::add(const SeriesKey& key, double value) {
  if (hour_) hour_->add(key, round_, value);
}

io::Task<void> WeekKeeper::save() {
  if (!hour_) co_return;

  auto write = [state_dir = state_dir_, hour = hour_->encode()] { return write_week_hour(state_dir, hour); };
  const Result<> written = co_await disk_.run(std::move(write), io::Deadline::in(loop_, kWeekDiskLimit));
  if (!written.ok()) logger_.warn("an hour of the node's history is not saved", {{"error", written.error()}});
}

io::Task<Result<WeekView>> WeekKeeper::view(int64_t hours, WeekView::Filter wanted, io::Deadline deadline) {
  if (hours < 0 || hours > int64_t{kWeekHours})
    co_return Error(Code::kInvalid, std::format("hours must be from 1 to {}", kWeekHours));

  WeekView blank(loop_.wall(), hours == 0 ? int64_t{kWeekHours} : hours, std::move(wanted));
  auto read = [state_dir = state_dir_, week = std::move(blank),
               present = hour_ ? hour_->encode() : schema::WeekHour()]() mutable -> Result<WeekView> {
    // The present hour also comes first, so that its series are shown however many have ended.
    week.add(present);
    STEPPE_TRY_VOID(each_week_hour(state_dir, [&](const schema::WeekHour& hour) { week.add(hour); }));
    week.add(present);
    return std::move(week);
  };
  co_return co_await disk_.run(std::move(read), std::move(deadline));
}

}  // namespace steppe::client
