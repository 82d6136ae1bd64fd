#include "agent/logs/search.h"

#include <algorithm>
#include <format>
#include <map>
#include <ranges>

#include "agent/logs/pattern.h"
#include "agent/logs/stream_files.h"
#include "init/base/text.h"

namespace steppe::logs {
namespace {

constexpr size_t kSearchPiece = 128 << 10;  // stays in the processor's cache between the read and the scan
constexpr size_t kMostReplyBytes = 2 << 20, kBytesBesideText = 200;

class Search {
 public:
  Search(const schema::NodeOutputRequest& request, Pattern pattern, const std::function<bool()>& out_of_time)
      : request_(request),
        pattern_(std::move(pattern)),
        out_of_time_(out_of_time),
        limit_(static_cast<size_t>(std::clamp<int64_t>(request.search().limit(), 1, kMostLines))),
        oldest_wanted_{request.since()} {}

  void add(const std::string& alloc_dir, const Source& source) {
    for (const size_t stream : {0U, 1U}) {  // they stay as they are if the files cannot be read now
      const auto known = request_.positions().find(source.key(stream));
      if (known != request_.positions().end()) reply_.mutable_positions()->insert(*known);
    }

    const Result<> searched = search_task(alloc_dir, source);
    if (searched.ok() || searched.error().code() == Code::kNotFound) return;
    reply_.set_incomplete(plain_text(searched.error().message()));
  }

  schema::NodeOutputReply finish() {
    for (auto& [time, found] : found_)
      *reply_.mutable_frame()->add_lines() = output_line(*found.source, found.stream, time, std::move(found.text));
    return std::move(reply_);
  }

 private:
  struct Found {
    const Source* source;
    size_t stream;
    std::string text;
  };

  Result<> search_task(const std::string& alloc_dir, const Source& source) {
    STEPPE_TRY(const kernel::Beneath alloc, open_source(alloc_dir, source));
    STEPPE_TRY(std::vector<StreamFiles> streams, StreamFiles::list(alloc, source.task));

    const std::string& wanted = request_.search().stream();
    for (StreamFiles& files : streams | std::views::reverse) {
      if (files.size() == 0 || (!wanted.empty() && wanted != kStreamNames[files.stream()])) continue;
      Result<> searched = search_stream(source, files);
      if (!searched.ok() && searched.error().code() != Code::kNotFound) return searched;
    }
    return {};
  }

  Result<> search_stream(const Source& source, StreamFiles& files) {
    uint64_t begin = 0, end = files.size();
    if (request_.search().follow()) {
      schema::OutputPosition& position = (*reply_.mutable_positions())[source.key(files.stream())];
      begin = files.offset_of({position.file(), position.offset()});
      STEPPE_TRY(const uint64_t whole, line_start(files, begin, end));

      // An unfinished line is shown once it has waited for a round, unless a pattern has to see all of it.
      const bool waited = position.lines() > 0 && whole == begin && request_.search().pattern().empty();
      if (!source.ended && !waited) end = whole;
      position.set_lines(end < files.size() ? 1 : 0);
      position.set_file(files.position_of(end).file);
      position.set_offset(files.position_of(end).offset);
    }
    if (begin == end) return {};

    const uint64_t too_new = request_.until() == 0 ? end : files.offset_at({request_.until() + 1});
    if (too_new < end) {
      STEPPE_TRY(end, line_start(files, begin, std::max(begin, too_new)));
    }
    if (oldest_wanted_.unix_ns != 0) {
      STEPPE_TRY(begin, line_start(files, begin, std::clamp(files.offset_at(oldest_wanted_), begin, end)));
    }
    return scan_backwards(source, files, begin, end);
  }

  Result<std::string_view> read(StreamFiles& files, uint64_t begin, uint64_t end) {
    STEPPE_TRY_VOID(files.read(begin, std::span(buffer_).first(end - begin)));
    return std::string_view(buffer_).substr(0, end - begin);
  }

  // Where the line begins that `offset` is in, not before `least`. `offset` itself within an overlong line.
  Result<uint64_t> line_start(StreamFiles& files, uint64_t least, uint64_t offset) {
    const uint64_t from = offset - std::min<uint64_t>(offset - least, kLongestLine);
    STEPPE_TRY(const std::string_view text, read(files, from, offset));

    if (const size_t at = text.rfind('\n'); at != std::string_view::npos) return from + at + 1;
    return from == least ? least : offset;
  }

  Result<> scan_backwards(const Source& source, StreamFiles& files, uint64_t begin, uint64_t end) {
    while (end > begin) {
      if (out_of_time_()) return {Code::kTimeout, "the search reached its time limit: name a job or a shorter period"};

      const uint64_t from = end - std::min<uint64_t>(end - begin, kSearchPiece);
      STEPPE_TRY(std::string_view text, read(files, from, end));
      if (const size_t at = text.find('\n'); from > begin && at < text.size() - 1) text.remove_prefix(at + 1);

      const std::vector<std::string_view> lines = pattern_.matching_lines(text);
      for (const std::string_view line : lines | std::views::reverse) {
        const uint64_t line_break = from + static_cast<uint64_t>(line.data() - buffer_.data()) + line.size();
        const WallTime time = files.time_at(std::min(line_break, end - 1));
        if (time < oldest_wanted_) return {};
        keep(time, {&source, files.stream(), plain_text(line.substr(0, kLongestLine))});
      }
      end -= text.size();
    }
    return {};
  }

  void keep(WallTime time, Found found) {
    bytes_ += found.text.size() + kBytesBesideText;
    found_.emplace_hint(found_.lower_bound(time), time, std::move(found));  // before the later lines of the same time

    while (found_.size() > limit_ || bytes_ > kMostReplyBytes) {
      oldest_wanted_ = found_.begin()->first + Duration(1);
      bytes_ -= found_.begin()->second.text.size() + kBytesBesideText;
      found_.erase(found_.begin());
      reply_.mutable_frame()->set_truncated(true);
    }
  }

  const schema::NodeOutputRequest& request_;
  Pattern pattern_;
  const std::function<bool()>& out_of_time_;
  const size_t limit_;

  WallTime oldest_wanted_;
  std::string buffer_ = std::string(kSearchPiece, '\0');
  std::multimap<WallTime, Found> found_;
  size_t bytes_ = 0;
  schema::NodeOutputReply reply_;
};

}  // namespace

bool selects(const schema::NodeOutputRequest& request, const Source& source) {
  const schema::OutputSearchRequest& search = request.search();
  const std::string& job = search.job_id();
  return std::ranges::contains(request.namespaces(), source.space) && source.alloc_id.starts_with(search.alloc_id()) &&
         (job.empty() || job == source.job_id || job == source.parent_id) &&
         (search.task().empty() || search.task() == source.task) && names_task(search.tasks(), source.task);
}

bool names_task(std::string_view tasks, std::string_view task) {
  return tasks.empty() || std::ranges::contains(split(tasks, ','), task);
}

schema::OutputLine output_line(const Source& source, size_t stream, WallTime time, std::string text) {
  schema::OutputLine line;
  line.set_time(time.unix_ns);
  line.set_space(source.space);
  line.set_job_id(source.job_id);
  line.set_alloc_id(source.alloc_id);
  line.set_task(source.task);
  line.set_stream(std::string(kStreamNames[stream]));
  line.set_text(std::move(text));
  return line;
}

Result<schema::NodeOutputReply> search(const std::string& alloc_dir, const std::vector<Source>& sources,
                                       const schema::NodeOutputRequest& request,
                                       const std::function<bool()>& out_of_time) {
  STEPPE_TRY(Pattern pattern, Pattern::compile(request.search().pattern()));

  Search search(request, std::move(pattern), out_of_time);
  for (const Source& source : sources) search.add(alloc_dir, source);
  return search.finish();
}

}  // namespace steppe::logs
