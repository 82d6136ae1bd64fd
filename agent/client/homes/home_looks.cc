// The part of HomeRecords that looks at paths while their tasks run. Of a path that has held files and has changed, a look
// reads only the first entry, to see whether its task ever empties it.
#include <algorithm>

#include "agent/client/homes/data_check.h"
#include "agent/client/homes/home_records.h"
#include "agent/client/homes/path_content.h"
#include "agent/volumes/homes.h"

namespace steppe::client {
namespace {

constexpr Duration kFirstLookPause = std::chrono::milliseconds(500), kMaxLookPause = std::chrono::seconds(15);
constexpr Duration kContentLookLimit = std::chrono::seconds(10);

struct PathLook {
  TaskData data;
  uint64_t stamp = 0;
};

// (blocks) The stamp is taken first, so a write during the digest leads to another look.
PathLook look_at_path(const schema::HomeData& known, uint64_t last_stamp) {
  PathLook look{.data = {.place = known}};
  if (volumes::is_unchanged(known)) {
    look.stamp = content_stamp(known.path());
    if (look.stamp != 0 && look.stamp == last_stamp) return look;
    look.data.digested = true;
  } else if (known.held_files() && holds_files(known.path())) {
    return look;
  }

  std::vector<TaskData> probed = probe_data({look.data});
  if (!probed.empty()) look.data = std::move(probed.front());
  return look;
}

}  // namespace

bool HomeRecords::needs_look(const std::string& key, const schema::HomeCopy& copy) const {
  const bool has_no_job = records_.contains(key) && records_.at(key).job_id().empty();
  return !copy.released() && !settled_.contains(key) && (has_no_job || node_.allocs.contains(copy.alloc_id())) &&
         std::ranges::any_of(copy.data(), is_worth_a_look);
}

bool HomeRecords::is_active(const schema::Home& record) const {
  const schema::HomeCopy& copy = record.copies(0);
  if (!record.job_id().empty()) return node_.context.unfinished(copy.alloc_id());
  return std::ranges::any_of(copy.data(), std::bind_front(&HomeRecords::has_writer, this));
}

io::Task<void> HomeRecords::look_at(std::string key, std::stop_token stop) {
  if (!records_.contains(key)) co_return;
  const schema::Home before = records_.at(key);
  const bool ended = !is_active(before);

  schema::Home after = before;
  std::map<std::string, uint64_t> stamps;
  for (schema::HomeData& data : *after.mutable_copies(0)->mutable_data()) {
    if (!is_worth_a_look(data)) continue;
    const std::string stamp_key = key + data.path();
    const uint64_t last_stamp = stamps_.contains(stamp_key) ? stamps_.at(stamp_key) : 0;
    auto work = [known = data, last_stamp]() -> Result<PathLook> { return look_at_path(known, last_stamp); };
    const Result<PathLook> look =
        co_await looks_.run(std::move(work), io::Deadline::in(loop_, kContentLookLimit, stop));
    if (!look.ok()) co_return;

    data = observed_data(data, look->data);
    if (volumes::is_unchanged(data)) stamps[stamp_key] = look->stamp;
  }

  if (after.SerializeAsString() != before.SerializeAsString()) {
    const Result<io::Permits::Held> turn = co_await turn_.take({.stop = stop});
    if (!turn.ok() || !records_.contains(key) || records_.at(key).SerializeAsString() != before.SerializeAsString())
      co_return;
    co_await keep(after);
  }

  for (const auto& [stamp_key, stamp] : stamps) stamps_[stamp_key] = stamp;
  if (ended && records_.contains(key) && records_.at(key).copies(0).alloc_id() == before.copies(0).alloc_id())
    settled_.insert(key);
}

io::Task<void> HomeRecords::keep_looking(std::stop_token stop) {
  Duration pause = kFirstLookPause;
  while (!stop.stop_requested()) {
    started_.reset();
    std::erase_if(settled_,
                  [&](const std::string& key) { return !records_.contains(key) || is_active(records_.at(key)); });

    std::vector<std::string> keys;
    for (const auto& [key, record] : records_) {
      if (needs_look(key, record.copies(0))) keys.push_back(key);
    }
    std::erase_if(stamps_, [&](const auto& entry) {
      return std::ranges::none_of(keys, [&](const std::string& key) { return entry.first.starts_with(key); });
    });
    for (const std::string& key : keys) co_await look_at(key, stop);

    const io::Deadline next = keys.empty() ? io::Deadline{.stop = stop} : io::Deadline::in(loop_, pause, stop);
    const Result<> started = co_await started_.wait(next);
    pause = started.ok() ? kFirstLookPause : std::min(pause * 2, kMaxLookPause);
  }
}

}  // namespace steppe::client
