#include "agent/changes/journal/search.h"

#include <algorithm>
#include <cctype>
#include <ranges>

#include "agent/schema/codec.h"
#include "init/base/text.h"

namespace steppe::changes {
namespace {

// JSON writes letters and digits as they are, so a line without these cannot match.
std::string_view leading_word(std::string_view text) {
  const auto is_plain = [](unsigned char c) { return std::isalnum(c) != 0 || c == '-' || c == '_' || c == '.'; };
  return {text.begin(), std::ranges::find_if_not(text, is_plain)};
}

bool is_in_any(const std::string& part, std::initializer_list<std::string_view> texts) {
  return part.empty() || std::ranges::any_of(texts, [&](std::string_view text) { return lower(text).contains(part); });
}

bool answers(const schema::Change& change, const Question& question) {
  return (question.kind.empty() || question.kind == change.kind()) &&
         is_in_any(question.actor, {change.actor(), change.token(), change.address()}) &&
         is_in_any(question.object, {change.object(), change.action()});
}

// Is much cheaper than reading the line's JSON.
bool may_answer(std::string_view line, const Question& question) {
  if (!line.contains(question.kind)) return false;
  if (question.actor.empty() && question.object.empty()) return true;

  const std::string folded = lower(line);
  return folded.contains(leading_word(question.actor)) && folded.contains(leading_word(question.object));
}

}  // namespace

std::vector<schema::Change> search_lines(std::string_view lines, const Question& question) {
  std::vector<schema::Change> found;
  while (!lines.empty() && found.size() < question.limit) {
    const std::string_view line = take_last_line(lines);
    if (!may_answer(line, question)) continue;

    const int64_t time = time_of_line(line);
    if (time == 0 || time < question.since || time > question.until) continue;

    schema::Change change;
    if (schema::read_json(line, &change).ok() && question.shows(change) && answers(change, question))
      found.push_back(std::move(change));
  }
  return found;
}

io::Task<Result<std::vector<schema::Change>>> search_journal(io::Loop& loop, Journal& journal, Question question,
                                                             std::stop_token stop) {
  std::vector<Journal::Segment> newest_first;
  for (const auto& [name, segment] : journal.segments()) newest_first.push_back(segment);
  std::ranges::stable_sort(newest_first, std::greater(), &Journal::Segment::newest);

  std::vector<schema::Change> found;
  for (const Journal::Segment& segment : newest_first) {
    if (stop.stop_requested()) co_return Error(Code::kCancelled, "the search was stopped");
    if (segment.newest < question.since) break;
    if (segment.name.begin > question.until) continue;

    STEPPE_CO_TRY(const std::string lines, co_await journal.read(segment.name.text(), 0, segment.size));
    std::vector<schema::Change> more = co_await io::run_blocking(loop, [&] { return search_lines(lines, question); });
    std::ranges::move(more, std::back_inserter(found));
    std::ranges::stable_sort(found, std::greater(), &schema::Change::time);
    if (found.size() < question.limit) continue;

    found.resize(question.limit);
    question.since = found.back().time();
  }

  std::ranges::reverse(found);
  co_return found;
}

}  // namespace steppe::changes
