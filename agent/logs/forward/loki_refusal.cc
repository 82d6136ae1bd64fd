#include "agent/logs/forward/loki_refusal.h"

#include <algorithm>
#include <format>

#include "init/base/text.h"

namespace steppe::logs {
namespace {

constexpr std::pair<std::string_view, std::string_view> kLokiReasons[] = {
    {"label names; limit",
     "a stream has too many labels. Steppe adds 8 to those of `labels`, and Loki takes 15 by default"},
    {"timestamp too old", "lines are older than it accepts"},
    {"timestamp too new", "lines are from its future: check both clocks"},
    {"too far behind", "lines are too far behind the newest of their stream"},
    {"out of order", "lines are out of order"},
    {"Max entry size", "a line is longer than its max_line_size"},
    {"missing required labels", "a label that it requires is missing"},
    {"label name too long", "a label's name is too long"},
    {"label value too long", "a label's value is too long"}};

std::string_view word_after(std::string_view body, std::string_view phrase) {
  const size_t at = body.find(phrase);
  if (at == std::string_view::npos) return {};

  body.remove_prefix(at + phrase.size());
  return body.substr(0, body.find_first_of(" ;,\n"));
}

// Returns 0 if the answer does not say.
uint64_t refused_lines(std::string_view body, const std::vector<LineGroup>& groups) {
  const Result<WallTime> oldest = parse_rfc3339(word_after(body, "oldest acceptable timestamp is: "));
  if (!oldest.ok()) return parse_uint(word_after(body, "total ignored: ")).value_or(0);

  uint64_t count = 0;
  for (const LineGroup& group : groups)
    count += std::ranges::count_if(group.lines, [&](const Line& line) { return line.time < *oldest; });
  return count;
}

}  // namespace

uint64_t line_count(const std::vector<LineGroup>& groups) {
  uint64_t count = 0;
  for (const LineGroup& group : groups) count += group.lines.size();
  return count;
}

Refusal read_loki_refusal(int status, std::string_view body, const std::vector<LineGroup>& groups) {
  Refusal refusal{line_count(groups), std::format("it answered {}", status)};
  if (const uint64_t named = refused_lines(body, groups); named > 0) refusal.lines = std::min(named, refusal.lines);

  const auto* known = std::ranges::find_if(kLokiReasons, [&](const auto& entry) { return body.contains(entry.first); });
  if (known != std::end(kLokiReasons)) refusal.reason += std::format(": {}", known->second);
  return refusal;
}

}  // namespace steppe::logs
