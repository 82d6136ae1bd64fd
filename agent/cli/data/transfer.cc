#include "agent/cli/data/transfer.h"

#include <format>

namespace steppe::cli {

io::Task<Result<>> Transfer::ask(std::string method, std::string path, http::Query query,
                                 google::protobuf::Message& reply, std::string body) {
  const MonoTime limit = context_.loop().now() + std::chrono::minutes(2);
  for (bool told = false;; told = true) {
    const Result<http::Response> response = co_await context_.request(method, path, query, body);
    if (response.ok()) {
      answered_ = true;
      co_return read_answer(response->body, &reply);
    }

    const Code code = response.error().code();
    if (!answered_ || code == Code::kInvalid || code == Code::kDenied || context_.loop().now() > limit)
      co_return response.error();
    if (!told) context_.ui().warn(printable("Trying again: " + response.error().message()));
    STEPPE_CO_TRY_VOID(co_await io::sleep_for(context_.loop(), std::chrono::seconds(1), {}));
  }
}

void Transfer::progress(std::string_view step, uint64_t done, uint64_t total) {
  if (context_.loop().now() < next_line_) return;
  next_line_ = context_.loop().now() + kLinePeriod;
  context_.ui().text(std::format("    {}: {} of {}\n", printable(step), size_text(done), size_text(total)));
}

}  // namespace steppe::cli
