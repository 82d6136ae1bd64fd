#include "agent/client/docker_socket/log_reader.h"

#include <algorithm>

#include "agent/client/docker_socket/documents.h"
#include "init/sys/kernel/file_access.h"

namespace steppe::client::docker {
namespace {

constexpr size_t kMaxTailReads = 2048;  // of kPiece each

}  // namespace

// Empty when the file was rotated away or truncated meanwhile.
std::string LogReader::read(const LogMark& mark, uint64_t from, uint64_t to) const {
  const Result<kernel::Fd> file = alloc_.open_file(log_path(task_, mark));
  if (!file.ok()) return {};

  std::string out(to - from, '\0');
  out.resize(kernel::read_at(*file, from, std::as_writable_bytes(std::span(out))).value_or(0));
  return out;
}

void LogReader::seek_tail(uint64_t lines) {
  std::vector<uint64_t> begins;
  for (const LogMark& mark : marks_) {
    Cursor& cursor = cursors_[mark.stream];
    begins.push_back(cursor.file == mark.file ? cursor.offset : 0);
    cursor = {mark.file, mark.end};
  }
  if (lines == 0) return;

  size_t reads = 0;
  for (size_t i = marks_.size(); i-- > 0;) {
    Cursor& cursor = cursors_[marks_[i].stream];
    cursor = {marks_[i].file, marks_[i].end};
    while (cursor.offset > begins[i]) {
      if (++reads > kMaxTailReads) return;

      const uint64_t from = cursor.offset - std::min<uint64_t>(cursor.offset - begins[i], kPiece);
      const std::string text = read(marks_[i], from, cursor.offset);
      for (size_t end = text.size(); end > 0; --end) {
        if (text[end - 1] != '\n') continue;
        cursor.offset = from + end;
        if (lines == 0) return;
        --lines;
      }
      cursor.offset = from;
    }
  }
}

void LogReader::extend(LogMarks marks) {
  marks_ = std::move(marks);
  std::erase_if(marks_, [this](const LogMark& mark) {
    return !(mark.stream == 0 ? request_.standard_output : request_.standard_error);
  });
  if (!std::exchange(begun_, true) && request_.tail) seek_tail(*request_.tail);

  // A file that was truncated is read from its start.
  for (const uint64_t stream : {0U, 1U}) {
    Cursor& cursor = cursors_[stream];
    const auto reaches = [&](const LogMark& mark) {
      return mark.stream == stream && mark.file == cursor.file && mark.end >= cursor.offset;
    };
    if (std::ranges::none_of(marks_, reaches)) cursor.offset = 0;
  }
}

// The header has the stream's descriptor number, three zeros, and the length in big endian.
void LogReader::append_frame(uint64_t stream, std::string& out) {
  Cursor& cursor = cursors_[stream];
  if (cursor.line.empty()) return;
  if (request_.timestamps) cursor.line.insert(0, timestamp_text(cursor.at) + " ");

  out += static_cast<char>(stream + 1);
  out.append(3, '\0');
  for (const int shift : {24, 16, 8, 0}) out += static_cast<char>(cursor.line.size() >> shift);
  out += cursor.line;
  cursor.line.clear();
}

void LogReader::read_lines(const LogMark& mark, std::string& out) {
  Cursor& cursor = cursors_[mark.stream];
  const std::string text = read(mark, cursor.offset, std::min(mark.end, cursor.offset + kPiece));
  if (text.empty()) cursor.offset = mark.end;
  cursor.at = mark.at;

  for (std::string_view rest = text; !rest.empty() && out.size() < kPiece;) {
    std::string_view part = rest.substr(0, kLongestLine - cursor.line.size());
    if (const size_t end = part.find('\n'); end != std::string_view::npos) part = part.substr(0, end + 1);

    cursor.line += part;
    cursor.offset += part.size();
    rest.remove_prefix(part.size());
    if (part.ends_with('\n') || cursor.line.size() == kLongestLine) append_frame(mark.stream, out);
  }
}

std::string LogReader::next() {
  std::string out;
  for (const LogMark& mark : marks_) {
    if (out.size() >= kPiece || (request_.until && mark.at > *request_.until)) break;

    Cursor& cursor = cursors_[mark.stream];
    if (mark.file < cursor.file) continue;
    if (mark.file > cursor.file) cursor.offset = 0;
    cursor.file = mark.file;

    if (request_.since && mark.at < *request_.since) cursor.offset = std::max(cursor.offset, mark.end);
    while (cursor.offset < mark.end && out.size() < kPiece) read_lines(mark, out);
  }
  return out;
}

std::string LogReader::finish() {
  std::string out;
  append_frame(0, out);
  append_frame(1, out);
  return out;
}

}  // namespace steppe::client::docker
