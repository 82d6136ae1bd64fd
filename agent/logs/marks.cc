#include "agent/logs/marks.h"

#include <algorithm>
#include <format>
#include <optional>

#include "init/base/text.h"

namespace steppe::logs {
namespace {

constexpr std::string_view kAgentHeader = "log-times 1\n", kExecutorHeader = "log-times 2\n";
constexpr uint64_t kLargestNumber = INT64_MAX / 2;

std::optional<uint64_t> take_varint(std::string_view& bytes) {
  uint64_t value = 0;
  for (unsigned shift = 0; shift < 63 && !bytes.empty(); shift += 7) {
    const auto byte = static_cast<unsigned char>(bytes.front());
    bytes.remove_prefix(1);
    value |= uint64_t{byte & 0x7fU} << shift;
    if (byte < 0x80) return value;
  }
  return std::nullopt;
}

// `run` is what stands between two zero bytes.
void decode_run(std::string_view run, std::vector<FileMark>& out) {
  uint64_t end = 0, at_us = 0;
  while (true) {
    const std::optional<uint64_t> bytes = take_varint(run), micros = take_varint(run);
    if (!bytes || !micros) return;

    end += *bytes;
    at_us += *micros;
    if (end > kLargestNumber || at_us > kLargestNumber / 1000) return;

    while (!out.empty() && out.back().end >= end) out.pop_back();  // the log file was truncated
    out.push_back({end, {static_cast<int64_t>(at_us * 1000)}});
  }
}

}  // namespace

LogMarks decode_marks(std::string_view text) {
  LogMarks out;
  if (!text.starts_with(kAgentHeader)) return out;

  std::vector<std::string_view> lines = split(text.substr(kAgentHeader.size()), '\n');
  lines.resize(std::min(lines.size() - 1, kMaxAgentMarks));
  LogMark last_of_stream[2];
  for (const std::string_view line : lines) {
    std::vector<uint64_t> numbers;
    for (const std::string_view word : split(line, ' ')) numbers.push_back(parse_uint(word).value_or(UINT64_MAX));
    if (numbers.size() != 4 || numbers[0] > 1 || std::ranges::max(numbers) > kLargestNumber) break;

    const LogMark mark{numbers[0], numbers[1], numbers[2], {static_cast<int64_t>(numbers[3])}};
    LogMark& last = last_of_stream[mark.stream];
    if (std::tie(mark.file, mark.end) <= std::tie(last.file, last.end)) break;
    if (!out.empty() && mark.at <= out.back().at) break;
    last = mark;
    out.push_back(mark);
  }
  return out;
}

std::vector<FileMark> decode_file_marks(std::string_view bytes) {
  std::vector<FileMark> out;
  if (!bytes.starts_with(kExecutorHeader)) return out;

  for (size_t at = kExecutorHeader.size(); at < bytes.size();) {
    const size_t zero = std::min(bytes.find('\0', at), bytes.size());
    decode_run(bytes.substr(at, zero - at), out);
    at = zero + 1;
  }

  for (size_t i = out.size(); i-- > 1;) out[i - 1].at = std::min(out[i - 1].at, out[i].at);
  return out;
}

}  // namespace steppe::logs
