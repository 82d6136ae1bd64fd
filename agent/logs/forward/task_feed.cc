#include "agent/logs/forward/task_feed.h"

#include <algorithm>

#include "agent/logs/search.h"

namespace steppe::logs {
namespace {

constexpr size_t kFeedPiece = 256 << 10;
constexpr uint64_t kMostBytesCounted = 64 << 20;

// Extrapolated for a file above kMostBytesCounted.
uint64_t count_lines(StreamFiles& files, const StreamFiles::File& file) {
  std::string piece;
  uint64_t lines = 0, counted = 0;
  for (; counted < std::min(file.size, kMostBytesCounted); counted += piece.size()) {
    piece.resize(std::min<uint64_t>(kFeedPiece, file.size - counted));
    if (!files.read(file.start + counted, piece).ok()) break;
    lines += static_cast<uint64_t>(std::ranges::count(piece, '\n'));
  }

  if (counted == 0 || counted == file.size) return lines;
  return static_cast<uint64_t>(static_cast<double>(file.size) / static_cast<double>(counted) *
                               static_cast<double>(lines));
}

// The lines of one write share a time, and Loki sorts by time. A clock that was set back is followed.
WallTime time_after(WallTime last, WallTime written) {
  return written > last || last - written > std::chrono::seconds(1) ? written : last + Duration(1);
}

LineGroup group_for(const Source& source, size_t stream) {
  return {source.task,
          {{"source", "task"},
           {"namespace", source.space},
           {"job", source.parent_id.empty() ? source.job_id : source.parent_id},
           {"group", source.group},
           {"task", source.task},
           {"alloc", source.alloc_id},
           {"stream", std::string(kStreamNames[stream])}}};
}

}  // namespace

Result<> TaskFeed::load() {
  if (std::exchange(loaded_, true)) return {};

  const schema::ForwardingRecord record = file_.read();
  for (const auto& [key, saved] : record.positions())
    cursors_[key] = {{saved.file(), saved.offset()}, saved.lines(), {saved.last_time()}};
  return route_ ? checkpoint()() : Result<>();
}

Feed::Save TaskFeed::checkpoint() const {
  schema::ForwardingRecord record;
  if (route_) *record.mutable_route() = *route_;

  for (const auto& [key, cursor] : cursors_) {
    schema::OutputPosition& saved = (*record.mutable_positions())[key];
    saved.set_file(cursor.position.file);
    saved.set_offset(cursor.position.offset);
    saved.set_lines(cursor.lines);
    saved.set_last_time(cursor.last_time.unix_ns);
  }
  return [file = file_, record = std::move(record)] { return file.write(record); };
}

Result<> TaskFeed::each_stream(const Source& source, const std::function<Result<>(StreamFiles&, Cursor&)>& visit) {
  if (source.kept && drained_.contains(source.key(0))) return {};
  STEPPE_TRY(const kernel::Beneath alloc, open_source(alloc_dir_, source));
  STEPPE_TRY(std::vector<StreamFiles> streams, StreamFiles::list(alloc, source.task));

  bool drained = source.kept;
  for (StreamFiles& files : streams) {
    Cursor& cursor = cursors_[source.key(files.stream())];
    if (files.size() > 0) STEPPE_TRY_VOID(visit(files, cursor));
    drained = drained && files.offset_of(cursor.position) == files.size();
  }

  if (drained) drained_.insert(source.key(0));
  return {};
}

// Returns how many unread lines they held. A file that was never counted is taken to be like the oldest one left.
uint64_t TaskFeed::skip_removed_files(StreamFiles& files, Cursor& cursor) {
  const StreamFiles::File& oldest = files.files().front();
  if (oldest.number <= cursor.position.file) return 0;

  uint64_t lines = 0, uncounted = oldest.number - cursor.position.file;
  while (!cursor.file_lines.empty() && cursor.file_lines.begin()->first < oldest.number) {
    lines += cursor.file_lines.begin()->second;
    cursor.file_lines.erase(cursor.file_lines.begin());
    --uncounted;
  }
  if (uncounted > 0) lines += uncounted * count_lines(files, oldest);

  cursor.position = {oldest.number, 0};
  return lines - std::min(lines, std::exchange(cursor.lines, 0));
}

Result<> TaskFeed::read_lines(const Source& source, StreamFiles& files, Cursor& cursor, Room& room, Batch& batch) {
  uint64_t offset = files.offset_of(cursor.position);
  std::string piece(std::min<uint64_t>(kFeedPiece, files.size() - offset), '\0');
  STEPPE_TRY_VOID(files.read(offset, piece));
  const bool reaches_end = offset + piece.size() == files.size();
  if (!reaches_end) batch.more = true;

  std::vector<Line> lines;
  for (std::string_view rest = piece; !rest.empty();) {
    const std::string_view text = whole_characters(rest.substr(0, rest.find('\n')), kLongestForwardedLine);
    const bool has_break = rest.substr(text.size()).starts_with('\n');
    if (text.size() == rest.size() && !(source.ended && reaches_end)) break;

    const size_t length = text.size() + (has_break ? 1 : 0);
    rest.remove_prefix(length);
    offset += length;
    cursor.last_time = time_after(cursor.last_time, files.time_at(offset - 1));
    lines.push_back({cursor.last_time, files.stream() == 0 ? kSeverityInfo : kSeverityError, std::string(text)});

    const Position position = files.position_of(offset);
    if (position.file != cursor.position.file) cursor.lines = 0;
    if (has_break && position.offset > 0) ++cursor.lines;
    cursor.position = position;

    room.bytes -= std::min(room.bytes, length);
    room.lines -= std::min<size_t>(room.lines, 1);
    if (lines.size() == Batch::kMostLines) break;
  }

  cursor.file_lines.erase(cursor.file_lines.begin(), cursor.file_lines.lower_bound(cursor.position.file));
  if (!lines.empty()) batch.groups.emplace_back(group_for(source, files.stream())).lines = std::move(lines);
  return {};
}

// The disk decides, because a new agent lists its allocations only after a while.
bool TaskFeed::is_gone(const std::string& alloc_id) const {
  const Result<kernel::Beneath> opened = open_source(alloc_dir_, {.alloc_id = alloc_id});
  return !opened.ok() && opened.error().code() == Code::kNotFound;
}

// Returns how many unread lines they are known to have held.
uint64_t TaskFeed::forget_removed_tasks() {
  std::set<std::string_view> listed;
  for (const Source& source : sources_) listed.insert(source.alloc_id);

  uint64_t dropped = 0;
  std::erase_if(cursors_, [&](const auto& entry) {
    const std::string alloc_id = entry.first.substr(0, entry.first.find('/'));
    if (listed.contains(alloc_id) || !is_gone(alloc_id)) return false;

    uint64_t lines = 0;
    for (const auto& [file, count] : entry.second.file_lines) lines += count;
    dropped += lines - std::min(lines, entry.second.lines);
    drained_.erase(entry.first);
    return true;
  });
  return dropped;
}

Result<Batch> TaskFeed::next() {
  STEPPE_TRY_VOID(load());
  Batch batch{.dropped = forget_removed_tasks()};

  if (route_ && (!drained_.empty() || (sources_.empty() && is_gone(route_->alloc_id())))) {
    STEPPE_TRY_VOID(file_.remove());
    batch.last = true;
    return batch;
  }

  Room room;
  Result<> trouble;
  for (size_t i = 0; i < sources_.size() && room.lines > 0 && room.bytes > 0; ++i) {
    const Source& source = sources_[turn_++ % sources_.size()];
    Result<> read = each_stream(source, [&](StreamFiles& files, Cursor& cursor) {
      batch.dropped += skip_removed_files(files, cursor);
      return read_lines(source, files, cursor, room, batch);
    });
    if (!read.ok() && read.error().code() != Code::kNotFound) trouble = std::move(read);
  }

  if (!trouble.ok() && batch.groups.empty() && batch.dropped == 0) return trouble.error();
  if (room.lines == 0 || room.bytes == 0) batch.more = true;
  return batch;
}

uint64_t TaskFeed::stalled() {
  uint64_t dropped = forget_removed_tasks();
  for (const Source& source : sources_) {
    // next() reports what cannot be read.
    (void)each_stream(source, [&](StreamFiles& files, Cursor& cursor) {
      dropped += skip_removed_files(files, cursor);

      for (const StreamFiles::File& file : files.files()) {
        const bool finished = source.ended || &file != &files.files().back();
        if (finished && file.number >= cursor.position.file && !cursor.file_lines.contains(file.number))
          cursor.file_lines[file.number] = count_lines(files, file);
      }
      return Result<>();
    });
  }
  return dropped;
}

}  // namespace steppe::logs
