#include "agent/volumes/restic/gateway.h"

#include <format>

#include "agent/lib/cipher/cipher.h"
#include "agent/volumes/restic/repository.h"
#include "agent/volumes/restic/scratch.h"
#include "init/base/text.h"
#include "init/io/backoff.h"
#include "init/io/posix_net.h"

namespace steppe::restic {
namespace {

using Step = schema::BackupObjectRequest;

// restic gives a silent request five minutes.
constexpr Duration kStepLimit = std::chrono::minutes(4), kOutageLimit = std::chrono::minutes(4);

constexpr int kMaxRestarts = 5;  // of one object

bool may_pass(const Error& error) {
  const Code code = error.code();
  return code == Code::kUnavailable || code == Code::kUncertain || code == Code::kNotHere || code == Code::kIo ||
         code == Code::kTimeout;
}

struct ByteRange {
  uint64_t begin = 0, end = UINT64_MAX;
};

// restic writes "bytes=FIRST-" or "bytes=FIRST-LAST".
Result<ByteRange> parse_range(std::string_view header) {
  if (header.empty()) return ByteRange();

  const Error malformed(Code::kInvalid, "restic has asked for a malformed range");
  if (!header.starts_with("bytes=")) return malformed;
  const std::vector<std::string_view> ends = split(header.substr(header.find('=') + 1), '-');
  if (ends.size() != 2) return malformed;

  const Result<uint64_t> first = parse_uint(ends[0]);
  const Result<uint64_t> last = ends[1].empty() ? Result<uint64_t>(UINT64_MAX - 1) : parse_uint(ends[1]);
  if (!first.ok() || !last.ok() || *last < *first || *last == UINT64_MAX) return malformed;
  return ByteRange{*first, *last + 1};
}

io::Task<void> serve_request(Gateway* gateway, http::Request& request, http::ResponseWriter& writer) {
  http::Request own{.method = request.method,
                    .path = request.path,
                    .query = request.query,
                    .headers = request.headers,
                    .body = std::move(request.body)};
  http::Response response = co_await gateway->answer(std::move(own), writer.stop());
  (void)co_await writer.send(std::move(response));  // restic reports a lost answer
}

}  // namespace

io::Task<Result<schema::BackupObjectReply>> Gateway::call(Step step, std::stop_token stop) {
  io::Backoff backoff(loop_, rng_, {.first = std::chrono::milliseconds(500), .max = std::chrono::seconds(10)});
  for (MonoTime failing_since;;) {
    Result<schema::BackupObjectReply> reply = co_await call_(step, io::Deadline::in(loop_, kStepLimit, stop));
    if (reply.ok() || !may_pass(reply.error())) co_return reply;

    if (backoff.failures() == 0) failing_since = loop_.now();
    if (loop_.now() - failing_since >= kOutageLimit)
      co_return reply.error().wrap("still failing after " + format_duration(kOutageLimit));
    STEPPE_CO_TRY_VOID(co_await backoff.wait(stop));
  }
}

Gateway::Answer Gateway::list(Step step, std::stop_token stop) {
  step.set_verb(Step::LIST);
  std::vector<std::string> entries;
  for (bool more = true; more;) {
    STEPPE_CO_TRY(const schema::BackupObjectReply page, co_await call(step, stop));
    for (const schema::BackupObject& object : page.objects()) {
      if (!is_object_id(object.name())) co_return Error(Code::kCorrupt, "an object of the list has no id");
      entries.push_back(std::format(R"({{"name":"{}","size":{}}})", object.name(), object.size()));
      step.set_name(object.name());
    }
    more = page.more() && !page.objects().empty();
  }
  co_return http::Response{.headers = {{"Content-Type", "application/vnd.x.restic.rest.v2"}},
                           .body = "[" + join(entries, ",") + "]"};
}

Gateway::Answer Gateway::read(Step step, std::string range, std::stop_token stop) {
  STEPPE_CO_TRY(ByteRange wanted, parse_range(range));
  step.set_verb(Step::READ);
  http::Response response{.status = range.empty() ? 200 : 206};
  for (uint64_t at = wanted.begin; at < wanted.end;) {
    step.set_offset(at);
    step.set_size(std::min(wanted.end - at, kPieceBytes.count));
    STEPPE_CO_TRY(const schema::BackupObjectReply piece, co_await call(step, stop));
    if (piece.missing()) co_return http::Response{.status = 404};
    if (piece.data().empty()) co_return http::Response{.status = 416};

    wanted.end = std::min(wanted.end, piece.size());
    if (wanted.end - wanted.begin > kMaxObjectBytes.count)
      co_return Error(Code::kExhausted, std::format("{} {} is above 64 MiB", step.type(), step.name()));
    response.body += piece.data();
    at += piece.data().size();
  }
  co_return response;
}

Gateway::Answer Gateway::write(Step step, std::string content, std::stop_token stop) {
  step.set_verb(Step::WRITE);
  step.set_size(content.size());
  int restarts = 0;
  for (uint64_t at = 0; at < content.size();) {
    step.set_offset(at);
    step.set_data(content.substr(at, kPieceBytes.count));
    const Result<schema::BackupObjectReply> written = co_await call(step, stop);

    // A new leader lacks the pieces that the last one has got.
    const bool begins_anew =
        !written.ok() && written.error().code() == Code::kNotFound && at > 0 && ++restarts <= kMaxRestarts;
    if (!written.ok() && !begins_anew) co_return written.error();
    at = begins_anew ? 0 : at + kPieceBytes.count;
  }
  co_return http::Response();
}

Gateway::Answer Gateway::dispatch(http::Request request, std::stop_token stop) {
  const std::vector<std::string_view> parts = split(request.path, '/');  // "", the type, and the name
  if (parts.size() < 2 || parts.size() > 3) co_return http::Response{.status = 404};
  // A store makes its directories when it needs them.
  if (request.method == "POST" && request.query.has("create")) co_return http::Response();

  Step step;
  step.set_type(std::string(parts[1]));
  if (parts.size() == 3) step.set_name(std::string(parts[2]));
  if (request.method == "GET" && parts.size() == 3 && parts[2].empty()) co_return co_await list(step, stop);
  if (request.method == "POST") co_return co_await write(step, std::move(request.body), stop);
  if (request.method == "GET") {
    const std::string* range = http::find_header(request.headers, "Range");
    co_return co_await read(step, range == nullptr ? std::string() : *range, stop);
  }
  if (request.method != "HEAD" && request.method != "DELETE") co_return http::Response{.status = 405};

  step.set_verb(request.method == "HEAD" ? Step::STAT : Step::REMOVE);
  STEPPE_CO_TRY(const schema::BackupObjectReply reply, co_await call(step, stop));
  if (reply.missing()) co_return http::Response{.status = 404};
  // The server takes Content-Length from the body, which it does not send for HEAD.
  co_return http::Response{.body = std::string(std::min(reply.size(), kMaxObjectBytes.count), '\0')};
}

io::Task<http::Response> Gateway::answer(http::Request request, std::stop_token stop) {
  const std::string* given = http::find_header(request.headers, "Authorization");
  if (given == nullptr || !equal_in_constant_time(*given, authorization_)) co_return http::Response{.status = 401};

  Result<http::Response> response = co_await dispatch(std::move(request), stop);
  if (response.ok()) co_return *std::move(response);

  if (!failure_ && !stop.stop_requested()) failure_ = response.error();
  given_up.request_stop();
  co_return http::Response{.status = 500};
}

io::Task<Result<std::string>> run_on(io::Loop& loop, Rng& rng, ObjectCall call, Run run, io::Deadline deadline) {
  const std::unique_ptr<io::Network> network = io::make_posix_network(loop);
  STEPPE_CO_TRY(std::unique_ptr<io::Listener> listener, network->listen({.ip = "127.0.0.1"}));
  STEPPE_CO_TRY(const std::string scratch, co_await make_scratch(loop, rng, run.scratch));

  const std::string login = "restic:" + hex(as_bytes(cipher::random_key(rng).reveal()));
  run.scratch = scratch;
  run.environment.emplace_back(std::format("RESTIC_REPOSITORY=rest:http://{}@{}/", login, listener->local().text()));
  run.arguments.emplace_back("--option=rest.connections=2");

  Gateway gateway(loop, rng, std::move(call), "Basic " + base64(as_bytes(login)));
  const http::ServerOptions options{.limits = {.body = kMaxObjectBytes},
                                    .connections = 16,
                                    .bodies = {8 * kMaxObjectBytes.count},
                                    .stop_cuts_writes = true};
  http::Server server(loop, rng, log::Logger(), options, std::bind_front(serve_request, &gateway));
  server.serve(std::move(listener));

  const std::stop_callback forward(deadline.stop, [&gateway] { gateway.given_up.request_stop(); });
  Result<std::string> output =
      co_await run_program(loop, std::move(run), {.at = deadline.at, .stop = gateway.given_up.get_token()});
  co_await server.stop();
  const Result<> removed = co_await remove_scratch(loop, scratch);

  if (!output.ok() && gateway.failure()) co_return *gateway.failure();
  if (output.ok()) STEPPE_CO_TRY_VOID(removed);
  co_return output;
}

}  // namespace steppe::restic
