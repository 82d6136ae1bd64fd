#include "agent/cli/compose/blocking_reads.h"

#include <google/protobuf/message.h>

#include <algorithm>
#include <format>

#include "init/base/text.h"

namespace steppe::cli {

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

}  // namespace steppe::cli
