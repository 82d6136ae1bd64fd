#include "agent/http/read_batch.h"

#include <algorithm>
#include <format>

#include "agent/endpoint/route.h"
#include "init/base/text.h"

namespace steppe::http {
namespace {

// Reads of nodes wait for other hosts, so several are under way at once.
constexpr int kReadsAtOnce = 16;

class KeptResponse final : public ResponseWriter {
 public:
  explicit KeptResponse(std::stop_token stop) : stop_(std::move(stop)) {}

  io::Task<Result<>> send(Response response) override {
    return send(std::make_shared<const SharedResponse>(SharedResponse::of(std::move(response))));
  }
  io::Task<Result<>> send(std::shared_ptr<const SharedResponse> response) override {
    std::string body;
    for (const auto& part : response->body) body += *part;

    text = std::format("HTTP/1.1 {} {}\r\n", response->status, reason_phrase(response->status));
    for (const auto& [key, value] : response->headers) text += std::format("{}: {}\r\n", key, value);
    text += std::format("Content-Length: {}\r\n\r\n", body.size()) + body;
    co_return Result<>();
  }

  io::Task<Result<>> start(int /*status*/, Headers /*headers*/) override { co_return no_stream(); }
  io::Task<Result<>> write(std::string_view /*bytes*/) override { co_return no_stream(); }
  io::Task<Result<>> finish() override { co_return no_stream(); }
  io::Task<Result<std::unique_ptr<WebSocket>>> upgrade() override { co_return no_stream(); }
  io::Task<Result<std::string>> read_body() override { co_return std::string(); }
  bool answered() const override { return !text.empty(); }
  std::stop_token stop() const override { return stop_; }

  std::string text;

 private:
  static Error no_stream() { return {Code::kInvalid, "a batch has no streams"}; }

  std::stop_token stop_;
};

// Job.Rights counts as a write only because the leader answers it.
bool only_reads(endpoint::Method method) {
  return endpoint::row(method).kind == endpoint::Kind::kRead || method == endpoint::Method::kJobRights;
}

Result<Request> read_of(std::string_view line, const Request& whole) {
  const size_t mark = std::min(line.find('?'), line.size());
  Request read{.method = "GET", .path = std::string(line.substr(0, mark)), .remote = whole.remote};
  STEPPE_TRY(read.query, Query::parse(line.substr(std::min(mark + 1, line.size()))));
  for (const char* name : {"X-Nomad-Token", "Authorization"}) {
    if (const std::string* value = find_header(whole.headers, name)) read.headers.emplace_back(name, *value);
  }

  STEPPE_TRY(const std::string path, percent_decode(read.path));
  const endpoint::HttpRoute* route = endpoint::match_route(endpoint::Verb::kGet, path).route;
  if (route == nullptr) return {Code::kInvalid, "no route takes a GET of this path"};
  if (!only_reads(route->method) || read.query.has("index"))
    return {Code::kInvalid, "a batch takes only reads that are answered at once"};
  return read;
}

struct Batch {
  const Handler& api;
  const Request& request;
  std::stop_token stop;
  std::vector<std::string_view> lines;
  std::vector<std::string> answers = {};  // of the reads that have begun
  size_t bytes = 0;

  io::Task<void> work() {
    while (answers.size() < lines.size() && bytes < kMaxBatchAnswer.count && !stop.stop_requested()) {
      const size_t position = answers.size();
      answers.emplace_back();

      KeptResponse kept(stop);
      Result<Request> read = read_of(trim(lines[position]), request);
      if (read.ok()) co_await api(*read, kept);
      if (!kept.answered())
        (void)co_await kept.send(Response::text(400, read.ok() ? "there is no answer" : read.error().message()));

      bytes += kept.text.size();
      answers[position] = std::move(kept.text);
    }
  }
};

}  // namespace

io::Task<Response> answer_batch(io::Loop& loop, Handler api, const Request& request, std::stop_token stop) {
  const std::string_view body = trim(request.body);
  if (request.method != "PUT" && request.method != "POST") co_return Response::text(405, "Invalid method");
  if (body.empty() || std::cmp_greater_equal(std::ranges::count(body, '\n'), kMaxBatchReads))
    co_return Response::text(400, std::format("a batch has 1 to {} lines", kMaxBatchReads));

  Batch batch{api, request, std::move(stop), split(body, '\n')};
  io::Scope scope(loop);
  for (int i = 0; i < kReadsAtOnce; ++i) scope.spawn(batch.work());
  co_await scope.join();
  co_return Response{200, {{"Content-Type", "application/http"}}, join(batch.answers, "")};
}

Result<std::vector<Response>> parse_batch_answer(std::string_view body) {
  std::vector<Response> responses;
  while (!body.empty()) {
    ResponseParser parser({.body = Bytes{body.size()}}, false);
    while (!parser.done()) {
      STEPPE_TRY(const size_t used, parser.feed(body));
      if (used == 0) return {Code::kCorrupt, "the answer to a batch is cut short"};
      body.remove_prefix(used);
    }
    responses.push_back({parser.status(), parser.headers(), parser.take_body()});
  }
  return responses;
}

}  // namespace steppe::http
