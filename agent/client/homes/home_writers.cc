// The part of HomeRecords that knows whether a task may have emptied a path (HomeData.in_use, decision 0411).
//
//   state     event                                  next
//   at rest   a task that can write to it starts     in use; saved before the task starts
//   in use    its last writer has ended              at rest, with what a look finds then
//   in use    the agent leaves                       in use; the next agent looks once it knows what runs
//   in use    the power fails                        at rest, unless the node has seen a task empty the path
#include <algorithm>

#include "agent/client/homes/data_check.h"
#include "agent/client/homes/home_records.h"
#include "agent/volumes/homes.h"

namespace steppe::client {
namespace {

constexpr Duration kRestLookLimit = std::chrono::seconds(3);
constexpr Duration kFirstRestPause = std::chrono::milliseconds(200), kMaxRestPause = std::chrono::minutes(5);

}  // namespace

bool HomeRecords::has_writer(const schema::HomeData& data) const {
  if (data.kind() == model::kStickyDisk || data.path().empty()) return false;

  const auto writes_to_it = [&](const TaskData& written) {
    // A batch job that finds the path empty must not hide that from the service.
    const bool found_loss =
        !data.in_use() && data.held_files() && !written.has_files && written.place.path() == data.path();
    return !found_loss && paths_overlap(written.place.path(), data.path());
  };
  return std::ranges::any_of(writers_,
                             [&](const auto& writer) { return std::ranges::any_of(writer.second, writes_to_it); });
}

bool HomeRecords::knows_its_tasks() const {
  return std::ranges::none_of(node_.allocs, [](const auto& entry) { return entry.second->recovering(); });
}

bool HomeRecords::awaits_rest(const schema::HomeData& data) const {
  return data.in_use() && data.fault().empty() && data.moved_to().empty() && !has_writer(data);
}

bool HomeRecords::mark_used_data() {
  bool changed = false;
  for (auto& [key, record] : records_) {
    for (schema::HomeData& data : *record.mutable_copies(0)->mutable_data()) {
      if (data.in_use() || !has_writer(data)) continue;
      data.set_in_use(true);
      changed = true;
      if (record.job_id().empty() && settled_.erase(key) > 0) started_.set();
    }
  }
  return changed;
}

bool HomeRecords::count_visit(const std::vector<TaskData>& all) {
  bool changed = false;
  for (auto& [key, record] : records_) {
    schema::HomeCopy& copy = *record.mutable_copies(0);
    const auto is_visited = [&](const schema::HomeData& data) {
      return !data.path().empty() && data.kind() != model::kStickyDisk &&
             std::ranges::any_of(all, [&](const TaskData& one) {
               return !one.of_instance && paths_overlap(one.place.path(), data.path());
             });
    };
    if (record.job_id().empty() || std::ranges::none_of(copy.data(), is_visited)) continue;
    copy.set_visits(copy.visits() + 1);
    changed = true;
  }
  return changed;
}

io::Task<void> HomeRecords::begin_writing(TaskName task, std::vector<TaskData> all) {
  std::erase_if(all, [](const TaskData& data) { return !data.writable; });
  if (all.empty()) co_return;

  for (const TaskData& data : all) {
    if (written_during_look_) written_during_look_->insert(data.place.path());
  }
  std::erase_if(writers_, [&](const auto& writer) { return !node_.allocs.contains(writer.first.first); });
  const bool visits = count_visit(all);
  writers_[std::move(task)] = std::move(all);

  if (mark_used_data() || visits) watching_.request_stop();
  if (!records_.empty()) co_await save();
}

void HomeRecords::end_writing(const TaskName& task) {
  const auto writer = writers_.extract(task);
  if (writer.empty()) return;

  if (count_visit(writer.mapped())) watching_.request_stop();
  may_rest_.set();
}

io::Task<void> HomeRecords::note_rest(std::string key, std::stop_token stop) {
  if (!records_.contains(key)) co_return;
  const schema::HomeCopy before = records_.at(key).copies(0);

  for (const schema::HomeData& known : before.data()) {
    if (!awaits_rest(known)) continue;
    written_during_look_.emplace();
    auto look = [known]() -> Result<std::vector<TaskData>> { return probe_data({TaskData{.place = known}}); };
    const auto probed = co_await rests_.run(std::move(look), io::Deadline::in(loop_, kRestLookLimit, stop));
    const Result<io::Permits::Held> turn = co_await turn_.take({.stop = stop});

    const bool is_outdated = std::ranges::any_of(
        *written_during_look_, [&](const std::string& path) { return paths_overlap(path, known.path()); });
    written_during_look_.reset();
    if (is_outdated || !probed.ok() || probed->empty() || !turn.ok() || !records_.contains(key)) continue;

    for (schema::HomeData& data : *records_.at(key).mutable_copies(0)->mutable_data()) {
      if (data.path() != known.path() || !awaits_rest(data)) continue;
      data = rested_data(data, probed->front());
      if (!data.in_use()) watching_.request_stop();
    }
    co_await save();
  }
}

io::Task<void> HomeRecords::keep_noting_rests(std::stop_token stop) {
  Duration pause = kFirstRestPause;
  while (!stop.stop_requested()) {
    may_rest_.reset();
    std::vector<std::string> keys;
    for (const auto& [key, record] : records_) {
      if (std::ranges::any_of(record.copies(0).data(), std::bind_front(&HomeRecords::awaits_rest, this)))
        keys.push_back(key);
    }

    const bool knows_writers = knows_its_tasks();
    for (const std::string& key : keys) {
      if (knows_writers) co_await note_rest(key, stop);
    }

    const io::Deadline next = keys.empty() ? io::Deadline{.stop = stop} : io::Deadline::in(loop_, pause, stop);
    const Result<> ended = co_await may_rest_.wait(next);
    pause = ended.ok() ? kFirstRestPause : std::min(pause * 2, kMaxRestPause);
  }
}

}  // namespace steppe::client
