#include "agent/http/parked_queries.h"

#include <algorithm>
#include <optional>

namespace steppe::http {

struct ParkedQueries::Parked {
  io::Waiter waiter;
  uint64_t calls_before = 0;
  std::optional<Woken> woken;  // set by who takes it out of the line; counts also when the wait ended in that moment

  void wake(Woken why) {
    woken = std::move(why);
    waiter.complete({});
  }
};

io::Task<ParkedQueries::Answer> ParkedQueries::answer(std::string key, io::Deadline until, Ask ask) {
  const auto [line, first] = lines_.try_emplace(std::exchange(key, {}));
  Woken woken{.calls_for_line = first};
  if (!first) woken = co_await wait_in(line->second, until);
  if (woken.response) co_return Answer{std::move(woken.response)};
  if (woken.calls_for_line) ++line->second.calls;
  Answer answer = co_await ask(std::max(until.at - loop_.now(), Duration(1)));
  if (woken.calls_for_line) pass_on(line, answer);
  co_return answer;
}

io::Task<ParkedQueries::Woken> ParkedQueries::wait_in(Line& line, io::Deadline until) {
  // Those who came together do not all come again together.
  const auto wait = static_cast<uint64_t>(std::max(until.at - loop_.now(), Duration(0)).count());
  until.at = until.at + Duration(static_cast<int64_t>(jitter_.below(wait / 16 + 1)));
  Parked parked{.waiter = io::Waiter(loop_), .calls_before = line.calls};
  const auto place = line.waiting.insert(line.waiting.end(), &parked);
  static_cast<void>(co_await parked.waiter.wait(std::move(until)));
  if (parked.woken) co_return *std::move(parked.woken);
  line.waiting.erase(place);
  co_return Woken();
}

void ParkedQueries::pass_on(Lines::iterator line, const Answer& answer) {
  std::list<Parked*>& waiting = line->second.waiting;
  while (answer.news && !waiting.empty() && waiting.front()->calls_before < line->second.calls) {
    waiting.front()->wake({.response = answer.response});
    waiting.pop_front();
  }
  if (waiting.empty()) {
    lines_.erase(line);
    return;
  }
  waiting.back()->wake({.calls_for_line = true});
  waiting.pop_back();
}

}  // namespace steppe::http
