#include "agent/changes/journal/writer.h"

#include <algorithm>

#include "agent/schema/codec.h"

namespace steppe::changes {
namespace {

constexpr Duration kFailurePause = std::chrono::seconds(5), kIdleTrimPeriod = std::chrono::hours(1);

}  // namespace

std::string_view Writer::add(Shelf shelf, schema::Change& change) {
  change.set_time(loop_.wall().unix_ns);
  line_.clear();
  json::Writer text(&line_);
  schema::write_json(change, &text);

  std::string& lines = waiting_[static_cast<size_t>(shelf)];
  if (lines.size() < kMostWaitingBytes) lines.append(line_).push_back('\n');
  else ++dropped_;

  ++added_count_;
  added_.set();
  return line_;
}

io::Task<void> Writer::settle(io::Deadline deadline) {
  const uint64_t wanted = added_count_;
  while ((written_count_ < wanted || !is_open_) && trouble_.empty()) {
    if (!(co_await written_.wait(deadline)).ok()) co_return;
  }
}

void Writer::note_dropped() {
  schema::Change change;
  change.set_kind("change");
  change.set_action("various");
  change.set_result("not recorded: the disk did not take them");
  change.set_count(static_cast<int64_t>(std::exchange(dropped_, 0)));
  add(Shelf::kPeople, change);
}

io::Task<Result<>> Writer::write_waiting() {
  if (!is_open_) STEPPE_CO_TRY_VOID(co_await journal_.open());
  is_open_ = true;

  const uint64_t count = added_count_;
  for (const ShelfRule& rule : kShelves) {
    std::string& lines = waiting_[static_cast<size_t>(rule.shelf)];
    // What is added meanwhile waits for the next round.
    for (size_t left = lines.size(); left > 0;) {
      const std::string piece(first_piece(std::string_view(lines).substr(0, left)));
      STEPPE_CO_TRY_VOID(co_await journal_.append(rule.shelf, piece));
      lines.erase(0, piece.size());
      left -= piece.size();
    }
  }

  written_count_ = count;
  co_return Result<>();
}

io::Task<void> Writer::run(std::stop_token stop) {
  for (bool is_last = false; !is_last;) {
    is_last = stop.stop_requested();
    added_.reset();
    next_write_at_ = std::max(next_write_at_, loop_.now() + -kWritePeriod * kQuickWrites) + kWritePeriod;
    const Result<> written = co_await write_waiting();
    trouble_ = written.ok() ? "" : written.error().message();
    written_.pulse();
    if (written.ok() && dropped_ > 0) note_dropped();
    if (is_open_) (void)co_await journal_.trim();

    if (written.ok()) (void)co_await added_.wait(io::Deadline::in(loop_, kIdleTrimPeriod, stop));
    else next_write_at_ = loop_.now() + kFailurePause;
    if (loop_.now() < next_write_at_) (void)co_await io::sleep_until(loop_, next_write_at_, stop);
  }
}

}  // namespace steppe::changes
