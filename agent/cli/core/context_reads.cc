// The parts of Context that save round trips and waiting.
#include <algorithm>
#include <ranges>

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

io::Task<Context::ReadAhead> Context::read_ahead(std::vector<Read> reads) {
  std::vector<std::string> lines;
  lines.reserve(reads.size());
  const Asked asked = last_request_;
  for (Read& read : reads)
    lines.push_back(line_of(make_request("GET", std::move(read.path), std::move(read.query), "")));
  last_request_ = asked;
  std::ranges::sort(lines);
  lines.erase(std::ranges::unique(lines).begin(), lines.end());
  std::erase_if(lines, [&](const std::string& line) { return link_->read_ahead.contains(line); });

  for (size_t done = 0; lines.size() > done + 1 && !link_->lacks_batches && silent_agent_.empty();) {
    const auto next = lines | std::views::drop(done) | std::views::take(http::kMaxBatchReads);
    http::Request request =
        make_request("PUT", std::string(http::kBatchPath), {}, join({next.begin(), next.end()}, "\n"));
    const Result<http::Response> answer = co_await send(std::move(request));
    auto responses = http::parse_batch_answer(answer.ok() && answer->status == 200 ? answer->body : std::string_view());
    link_->lacks_batches = !responses.ok() || responses->empty() || responses->size() > next.size();
    if (link_->lacks_batches) break;

    // A read that has failed for now is repeated alone, which waits for a leader.
    for (http::Response& response : *responses) {
      if (response.status < 500 && response.status != 400 && response.status != 429)
        link_->read_ahead[lines[done]] = std::move(response);
      ++done;
    }
  }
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
