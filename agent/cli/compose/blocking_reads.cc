#include "agent/cli/compose/blocking_reads.h"

#include <google/protobuf/message.h>

#include <algorithm>
#include <format>

#include "init/base/text.h"
#include "init/io/scope.h"

namespace steppe::cli {
namespace {

constexpr size_t kRequestsTogether = 24;

io::Task<void> run_next_requests(std::vector<io::Task<Result<>>>& requests, size_t& next, Result<>& outcome) {
  while (next < requests.size()) {
    io::Task<Result<>> request = std::move(requests[next++]);
    Result<> done = co_await std::move(request);
    if (outcome.ok()) outcome = std::move(done);
  }
}

}  // namespace

io::Task<Result<>> BlockingRead::next(google::protobuf::Message& into, MonoTime until) {
  http::Query query;
  if (index_ > 0) {
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(until - context_.loop().now());
    query.add("index", std::to_string(index_));
    query.add("wait", std::format("{}ms", std::clamp<int64_t>(left.count(), 1, 30'000)));
  }
  STEPPE_CO_TRY(const http::Response answer, co_await context_.request("GET", path_, std::move(query)));

  const std::string* index = http::find_header(answer.headers, "X-Nomad-Index");
  index_ = std::max<uint64_t>(1, index == nullptr ? 0 : parse_uint(*index).value_or(0));
  into.Clear();
  co_return read_answer(list_key_.empty() ? answer.body : std::format("{{\"{}\":{}}}", list_key_, answer.body), &into);
}

io::Task<Result<>> run_together(io::Loop& loop, std::vector<io::Task<Result<>>> requests) {
  Result<> outcome;
  size_t next = 0;
  io::Scope scope(loop);
  for (size_t i = 0; i < std::min(kRequestsTogether, requests.size()); ++i)
    scope.spawn(run_next_requests(requests, next, outcome));
  co_await scope.join();
  co_return outcome;
}

}  // namespace steppe::cli
