#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>

#include "agent/logs/forward/feed.h"
#include "agent/logs/source.h"
#include "agent/logs/stream_files.h"

namespace steppe::logs {

// Longer lines are split. Loki takes 256 KiB by default.
inline constexpr size_t kLongestForwardedLine = 240 << 10;

// The output of tasks. Their log files are the queue, so a line is lost only when its file is removed unread.
class TaskFeed final : public Feed {
 public:
  using Sources = std::function<std::vector<Source>()>;  // called on the loop

  // With a route, the feed is that of one task, and ends when the task's logs are gone.
  TaskFeed(std::string alloc_dir, RecordFile file, Sources sources, std::optional<schema::OutputRoute> route = {})
      : alloc_dir_(std::move(alloc_dir)), file_(std::move(file)), list_(std::move(sources)), route_(std::move(route)) {}

  void refresh() override { sources_ = list_(); }
  Result<Batch> next() override;
  Save checkpoint() const override;
  uint64_t stalled() override;

 private:
  struct Cursor {
    Position position;
    uint64_t lines = 0;  // of the position's file, before it
    WallTime last_time = {};  // of the line before the position
    std::map<uint64_t, uint64_t> file_lines = {};  // of finished files that wait, counted while the receiver is away
  };
  struct Room {
    size_t lines = Batch::kMostLines, bytes = Batch::kMostBytes;
  };

  Result<> load();
  Result<> each_stream(const Source& source, const std::function<Result<>(StreamFiles&, Cursor&)>& visit);
  bool is_gone(const std::string& alloc_id) const;
  uint64_t forget_removed_tasks();

  static uint64_t skip_removed_files(StreamFiles& files, Cursor& cursor);
  static Result<> read_lines(const Source& source, StreamFiles& files, Cursor& cursor, Room& room, Batch& batch);

  const std::string alloc_dir_;
  const RecordFile file_;
  const Sources list_;
  const std::optional<schema::OutputRoute> route_;

  std::vector<Source> sources_;
  std::map<std::string, Cursor> cursors_;  // by Source::key()
  std::set<std::string> drained_;  // the first keys of kept logs that have been read to their end
  size_t turn_ = 0;  // the source to begin with, so that a busy one holds up no other
  bool loaded_ = false;
};

}  // namespace steppe::logs
