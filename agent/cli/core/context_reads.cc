// The parts of Context that save round trips and waiting.
#include <algorithm>
#include <ranges>

#include "agent/cli/core/agent_choice.h"
#include "agent/cli/core/context.h"
#include "agent/http/command_link/agent_link.h"
#include "agent/http/read_batch.h"
#include "init/base/text.h"
#include "init/io/scope.h"

namespace steppe::cli {
namespace {

// An index that others move all the time must not make a command spin. The pause grows with the whole wait.
constexpr Duration kLeastPause = std::chrono::milliseconds(5), kMostPause = std::chrono::milliseconds(250);
constexpr int kPausesInWait = 20;

}  // namespace

Context::ReadAhead::~ReadAhead() {
  for (const std::string& line : lines_) link_->read_ahead.erase(line);
}

io::Task<Result<http::Response>> Context::send_read(http::Request request) {
  if (auto ahead = link_->read_ahead.extract(line_of(request))) co_return std::move(ahead.mapped());

  const bool goes_alone =
      request.query.has("index") || !headers_.empty() || concerns_one_agent(request.path, request.query);
  co_return co_await (goes_alone ? send_once(request, {}) : link_->reads.ask(request));
}

io::Task<std::vector<Result<http::Response>>> Context::send_reads(std::vector<http::Request> requests) {
  std::vector<Result<http::Response>> answers;
  while (requests.size() > answers.size() + 1 && !link_->lacks_batches) {
    http::Request batch{.method = "PUT", .path = std::string(http::kBatchPath), .headers = requests[0].headers};
    const auto next = requests | std::views::drop(answers.size()) | std::views::take(http::kMaxBatchReads);
    for (const http::Request& read : next) batch.body += line_of(read) + "\n";

    const Result<http::Response> answer = co_await send_once(batch, {});
    if (!answer.ok()) co_return std::vector(requests.size(), answer);

    auto responses = http::parse_batch_answer(answer->status == 200 ? answer->body : std::string_view());
    link_->lacks_batches = !responses.ok() || responses->empty() || responses->size() > next.size();
    if (!link_->lacks_batches) std::ranges::move(*responses, std::back_inserter(answers));
  }

  // 400 may mean that a batch does not take the route.
  for (size_t i = 0; i < requests.size(); ++i) {
    if (i < answers.size() && answers[i]->status != 400) continue;

    const Result<http::Response> answer = co_await send_once(requests[i], {});
    if (!answer.ok()) co_return std::vector(requests.size(), answer);
    if (i < answers.size()) answers[i] = answer;
    else answers.push_back(answer);
  }
  co_return answers;
}

io::Task<Result<>> Context::keep_answer(http::Request read, size_t uses) {
  STEPPE_CO_TRY(const http::Response answer, co_await send_read(read));
  for (size_t i = 0; i < uses; ++i) link_->read_ahead.emplace(line_of(read), answer);
  co_return Result<>();
}

io::Task<Context::ReadAhead> Context::read_ahead(std::vector<Read> reads) {
  if (reads.size() < 2 || link_->lacks_batches) co_return ReadAhead(*link_, {});

  std::map<std::string, std::pair<http::Request, size_t>> wanted;  // by line, with the number of uses
  const Asked asked = last_request_;
  for (Read& read : reads) {
    const http::Request request = make_request("GET", std::move(read.path), std::move(read.query), "");
    if (!link_->read_ahead.contains(line_of(request)))
      ++wanted.try_emplace(line_of(request), request, 0).first->second.second;
  }
  last_request_ = asked;

  std::vector<std::string> lines;
  std::vector<io::Task<Result<>>> steps;
  for (auto& [line, read] : wanted) {
    lines.push_back(line);
    steps.push_back(keep_answer(std::move(read.first), read.second));
  }
  (void)co_await run_together(loop_, std::move(steps), http::kMaxBatchReads);
  co_return ReadAhead(*link_, std::move(lines));
}

io::Task<void> Context::await_index(std::string path, Duration most, io::Scope& others) {
  const MonoTime end = loop_.now() + most;
  if (const auto seen = link_->seen.find(path); seen != link_->seen.end() && seen->second.index != 0) {
    auto [request, index] = seen->second;
    request.query.add("index", std::to_string(index));
    request.query.add("wait", format_duration(most));

    const Result<http::Response> answer = co_await send_once(request, others.token());
    const std::string* now = answer.ok() ? http::find_header(answer->headers, "X-Nomad-Index") : nullptr;
    if (answer.ok() && (answer->status != 200 || (now != nullptr && *now != std::to_string(index)))) {
      others.request_stop();
      co_return;
    }
  }

  // The route does not block, or the agent is away.
  (void)co_await io::sleep_until(loop_, end, others.token());
}

io::Task<void> Context::await_news(Duration most, std::vector<std::string> paths) {
  link_->read_ahead.clear();
  if (!link_->waits_since) link_->waits_since = loop_.now();
  const Duration pause = (loop_.now() - *link_->waits_since) / kPausesInWait;
  const MonoTime earliest = loop_.now() + std::min({std::max(pause, kLeastPause), most, kMostPause});
  if (paths.empty()) paths.push_back(link_->last_read);

  io::Scope scope(loop_);
  for (std::string& path : paths) scope.spawn(await_index(std::move(path), most, scope));
  co_await scope.join();
  (void)co_await io::sleep_until(loop_, earliest, {});
}

}  // namespace steppe::cli
