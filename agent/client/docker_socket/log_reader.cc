#include "agent/client/docker_socket/log_reader.h"

#include <array>

#include "agent/client/docker_socket/documents.h"

namespace steppe::client::docker {

using logs::LineCursor;

void LogReader::seek_tail(uint64_t lines) {
  constexpr uint64_t kMaxTailBytes = 64 << 20;
  logs::seek_tail(cursors_, lines, kMaxTailBytes);
}

Result<> LogReader::look(LineCursor::Unfinished unfinished) {
  STEPPE_TRY(std::vector<logs::StreamFiles> streams, logs::StreamFiles::list(alloc_, task_));
  std::array<logs::Position, 2> positions;
  for (const LineCursor& cursor : cursors_) positions[cursor.stream()] = cursor.position();

  cursors_.clear();
  if (request_.standard_output) cursors_.emplace_back(std::move(streams[0]), positions[0], unfinished);
  if (request_.standard_error) cursors_.emplace_back(std::move(streams[1]), positions[1], unfinished);
  if (std::exchange(begun_, true)) return {};

  if (request_.tail) seek_tail(*request_.tail);
  for (LineCursor& cursor : cursors_) {
    if (request_.since) cursor.skip_until(*request_.since);
  }
  return {};
}

// The header has the stream's descriptor number, three zeros, and the length in big endian.
void LogReader::append_frame(size_t stream, const LineCursor::Line& line, std::string& out) const {
  const std::string stamp = request_.timestamps ? timestamp_text(line.at) + " " : "";
  out += static_cast<char>(stream + 1);
  out.append(3, '\0');
  for (const int shift : {24, 16, 8, 0}) out += static_cast<char>((stamp.size() + line.text.size()) >> shift);
  out.append(stamp).append(line.text);
}

std::string LogReader::next() {
  std::string out;
  while (out.size() < kPiece) {
    LineCursor* source = nullptr;
    std::optional<LineCursor::Line> earliest;
    for (LineCursor& cursor : cursors_) {
      std::optional<LineCursor::Line> line = cursor.peek();
      if (!line || (earliest && earliest->at <= line->at)) continue;
      earliest = std::move(line);
      source = &cursor;
    }
    if (!earliest || (request_.until && earliest->at > *request_.until)) break;

    source->pass(*earliest);
    if (request_.since && earliest->at < *request_.since) source->skip_until(*request_.since);
    else append_frame(source->stream(), *earliest, out);
  }
  return out;
}

}  // namespace steppe::client::docker
