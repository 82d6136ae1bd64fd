#include "agent/logs/pages.h"

#include <algorithm>
#include <map>

#include "agent/logs/line_cursor.h"
#include "agent/logs/search.h"

namespace steppe::logs {
namespace {

constexpr size_t kPageBytesPerLine = 420;

bool lies_before(Position position, const schema::OutputPosition& end) {
  return std::pair(position.file, position.offset) < std::pair(end.file(), end.offset());
}

void store_position(Position position, schema::OutputPosition& into) {
  into.set_file(position.file);
  into.set_offset(position.offset);
}

// Reads one task at a time, and keeps the oldest lines so far. What it keeps of a stream has no gaps.
class Page {
 public:
  Page(const schema::NodeOutputRequest& request, const std::function<bool()>& out_of_time)
      : request_(request),
        out_of_time_(out_of_time),
        most_lines_(std::clamp<uint64_t>(request.page().most_lines(), 1, kMostLines)) {
    *reply_.mutable_positions() = request.positions();
    *reply_.mutable_next_page() = request.page();
  }

  void add(const std::string& alloc_dir, const Source& source) {
    if (!is_first() && !has_unread(source.key(0)) && !has_unread(source.key(1))) return;

    const Result<> read = read_task(alloc_dir, source);
    if (!read.ok() && read.error().code() != Code::kNotFound) reply_.set_incomplete(plain_text(read.error().message()));
  }

  schema::NodeOutputReply finish() {
    for (auto& [time, kept] : kept_) {
      store_position(kept.end, (*reply_.mutable_positions())[kept.source->key(kept.stream)]);
      *reply_.mutable_frame()->add_lines() = output_line(*kept.source, kept.stream, time, std::move(kept.text));
    }
    if (!too_new_) reply_.clear_next_page();
    return std::move(reply_);
  }

 private:
  struct Kept {
    const Source* source;
    size_t stream;
    std::string text;
    Position end;
  };

  bool is_first() const { return request_.page().ends().empty(); }

  bool has_unread(const std::string& key) const {
    const auto at = reply_.positions().find(key), end = reply_.next_page().ends().find(key);
    if (at == reply_.positions().end() || end == reply_.next_page().ends().end()) return false;
    return lies_before({at->second.file(), at->second.offset()}, end->second);
  }

  Result<> read_task(const std::string& alloc_dir, const Source& source) {
    STEPPE_TRY(const kernel::Beneath alloc, open_source(alloc_dir, source));
    STEPPE_TRY(std::vector<StreamFiles> streams, StreamFiles::list(alloc, source.task));

    using enum LineCursor::Unfinished;
    const std::string& wanted = request_.search().stream();
    std::vector<LineCursor> cursors;
    for (StreamFiles& files : streams) {
      if (files.size() == 0 || (!wanted.empty() && wanted != kStreamNames[files.stream()])) continue;
      const std::string key = source.key(files.stream());
      if (is_first())
        store_position(files.position_of(files.size()), (*reply_.mutable_next_page()->mutable_ends())[key]);
      else if (!has_unread(key)) continue;

      const schema::OutputPosition& from = (*reply_.mutable_positions())[key];
      if (!is_first() && from.file() < files.files().front().number) reply_.mutable_frame()->set_truncated(true);
      cursors.emplace_back(std::move(files), Position{from.file(), from.offset()},
                           request_.search().follow() && !source.ended ? kHold : kTake);
    }

    if (is_first()) seek_start(source, cursors);
    for (LineCursor& cursor : cursors) STEPPE_TRY_VOID(read_stream(source, cursor));
    return {};
  }

  void seek_start(const Source& source, std::vector<LineCursor>& cursors) {
    if (request_.page().tail() != kAllLines) seek_tail(cursors, request_.page().tail(), UINT64_MAX);
    for (LineCursor& cursor : cursors) {
      if (request_.since() != 0) cursor.skip_until({request_.since()});
      store_position(cursor.position(), (*reply_.mutable_positions())[source.key(cursor.stream())]);
    }
  }

  Result<> read_stream(const Source& source, LineCursor& cursor) {
    if (out_of_time_()) return {Code::kTimeout, "reading reached its time limit: name a task or a shorter period"};

    const schema::OutputPosition& end = reply_.next_page().ends().at(source.key(cursor.stream()));
    WallTime time;
    while (lies_before(cursor.position(), end)) {
      const std::optional<LineCursor::Line> line = cursor.peek();
      if (!line) break;
      time = std::max(time, line->at);
      if (too_new_ && time >= *too_new_) break;

      cursor.pass(*line);
      std::string_view text = line->text;
      if (text.ends_with('\n')) text.remove_suffix(1);
      keep(time, {&source, cursor.stream(), plain_text(text), cursor.position()});
    }
    return {};
  }

  void keep(WallTime time, Kept kept) {
    bytes_ += kept.text.size();
    kept_.emplace(time, std::move(kept));  // after the other lines of the same time

    while (kept_.size() > most_lines_ || (kept_.size() > 1 && bytes_ > most_lines_ * kPageBytesPerLine)) {
      const auto newest = std::prev(kept_.end());
      too_new_ = newest->first;
      bytes_ -= newest->second.text.size();
      kept_.erase(newest);
    }
  }

  const schema::NodeOutputRequest& request_;
  const std::function<bool()>& out_of_time_;
  const size_t most_lines_;

  std::multimap<WallTime, Kept> kept_;
  size_t bytes_ = 0;
  std::optional<WallTime> too_new_;  // set once a line has been left for the next page
  schema::NodeOutputReply reply_;
};

}  // namespace

schema::NodeOutputReply read_page(const std::string& alloc_dir, const std::vector<Source>& sources,
                                  const schema::NodeOutputRequest& request, const std::function<bool()>& out_of_time) {
  Page page(request, out_of_time);
  for (const Source& source : sources) page.add(alloc_dir, source);
  return page.finish();
}

}  // namespace steppe::logs
