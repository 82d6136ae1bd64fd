#include "agent/client/docker_socket/api.h"

#include <format>

#include "agent/client/docker_socket/log_reader.h"

namespace steppe::client::docker {
namespace {

constexpr Duration kLogLook = std::chrono::milliseconds(200);
constexpr Duration kStatsPeriod = std::chrono::seconds(1), kHangUpLook = std::chrono::seconds(1);

http::Headers content_type(const char* type) { return {{"Content-Type", type}}; }

int status_of(Code code) {
  switch (code) {
    case Code::kInvalid: return 400;
    case Code::kDenied:
    case Code::kUnsupported: return 403;
    case Code::kNotFound: return 404;
    default: return 500;
  }
}

// Runs `work`, which returns a Result, on the pool once a place is free.
template <class F, class R = std::invoke_result_t<F&>>
io::Task<R> run_in_turn(io::Loop& loop, io::Permits& places, F work) {
  STEPPE_CO_TRY(const io::Permits::Held place, co_await places.take());
  co_return co_await io::run_blocking(loop, std::move(work));
}

}  // namespace

http::ServerOptions Api::server_options() {
  http::ServerOptions options;
  options.limits = {.header_bytes = 16 << 10, .body = Bytes::kib(64)};
  options.connections = 512;  // a log shipper has one for each container
  options.bodies = Bytes::mib(4);
  options.stop_cuts_writes = true;
  options.extra_headers = {{"Api-Version", kApiVersion}, {"Ostype", "linux"}, {"Docker-Experimental", "false"}};
  return options;
}

io::Task<void> Api::handle(http::Request& request, http::ResponseWriter& writer) {
  const Result<> done = co_await answer(request, writer);
  if (done.ok() || writer.answered()) co_return;

  http::Response response = http::Response::json(error_document(done.error().message()));
  response.status = status_of(done.error().code());
  if (response.status == 403 && on_refusal_) std::exchange(on_refusal_, nullptr)(done.error().message());
  (void)co_await writer.send(std::move(response));
}

io::Task<Result<>> Api::answer(const http::Request& asked, http::ResponseWriter& writer) {
  STEPPE_CO_TRY(const Request request, parse_request(asked));
  switch (request.route) {
    case Route::kPing: co_return co_await writer.send(http::Response::text(200, "OK"));
    case Route::kEvents: co_return co_await send_events(request, writer);
    case Route::kLogs: co_return co_await send_logs(request, writer);
    case Route::kStats: co_return co_await send_stats(request, writer);
    default: co_return co_await send_document(request, writer);
  }
}

Result<std::string> Api::document(const Request& request) {
  if (request.route == Route::kVersion) return version_document(node_);
  if (request.route == Route::kInspect) {
    STEPPE_TRY(const ContainerRef container, containers_.list().find(reader_, request.container));
    return inspect_document(*container);
  }

  std::vector<ContainerRef> shown = containers_.list().visible(reader_);
  if (request.route == Route::kInfo) return info_document(node_, shown, loop_.wall());
  if (request.route == Route::kNetworks) return networks_document(shown, request.filters);

  std::erase_if(shown, [&](const ContainerRef& container) {
    return (!container->running && !request.all) || !request.filters.matches(*container);
  });
  if (request.limit && shown.size() > *request.limit) shown.resize(*request.limit);
  return list_document(shown, loop_.wall());
}

io::Task<Result<>> Api::send_document(const Request& request, http::ResponseWriter& writer) {
  STEPPE_CO_TRY(const io::Permits::Held place, co_await documents_.take({.stop = writer.stop()}));
  STEPPE_CO_TRY(std::string text, document(request));
  co_return co_await writer.send(http::Response::json(std::move(text)));
}

io::Task<Result<>> Api::send_events(const Request& request, http::ResponseWriter& writer) {
  const bool replays = request.since || request.until;
  uint64_t serial = replays ? containers_.list().first_serial() : containers_.list().next_serial();
  STEPPE_CO_TRY_VOID(co_await writer.start(200, content_type("application/json")));

  while (!writer.stop().stop_requested()) {
    // A reader that has missed events is cut off, upon which it lists the containers again.
    const ContainerList& list = containers_.list();
    if (serial < list.first_serial()) co_return Error(Code::kExhausted, "the reader is too far behind");

    if (serial == list.next_serial()) {
      if (request.until && loop_.wall() > *request.until) co_return co_await writer.finish();
      (void)co_await containers_.await_change(io::Deadline::in(loop_, kHangUpLook, writer.stop()));
      STEPPE_CO_TRY_VOID(co_await writer.write(""));
      continue;
    }

    const Event& event = list.event(serial++);
    const bool in_time = event.at >= request.since.value_or(event.at) && event.at <= request.until.value_or(event.at);
    if (!in_time || !reader_.sees(*event.container) || !request.filters.matches(event)) continue;

    const std::string text = event_document(event);
    STEPPE_CO_TRY_VOID(co_await writer.write(text));
  }
  co_return Error(Code::kCancelled, "the socket closes");
}

// False after a restart too: the start event makes a shipper open a new stream.
bool Api::runs(const Container& container) {
  const ContainerRef now = containers_.list().by_id(container.id);
  return now && now->running && now->started == container.started;
}

io::Task<Result<>> Api::follow_logs(const Request& request, const Container& container, const kernel::Beneath& alloc,
                                    http::ResponseWriter& writer) {
  LogReader reader(alloc, container.task, request);
  bool last = false;
  const auto read_on = [&]() -> Result<std::string> { return reader.next(); };
  const auto look_and_read = [&]() -> Result<std::string> {
    using enum logs::LineCursor::Unfinished;
    STEPPE_TRY_VOID(reader.look(last ? kTake : kHold));
    return reader.next();
  };

  for (;;) {
    last = !request.follow || !runs(container) || (request.until && loop_.wall() > *request.until);
    STEPPE_CO_TRY(std::string piece, co_await run_in_turn(loop_, readings_, look_and_read));
    while (!piece.empty()) {
      if (writer.stop().stop_requested()) co_return Error(Code::kCancelled, "the socket closes");
      STEPPE_CO_TRY_VOID(co_await writer.write(piece));
      STEPPE_CO_TRY(piece, co_await run_in_turn(loop_, readings_, read_on));
    }
    if (last) break;

    STEPPE_CO_TRY_VOID(co_await writer.write(""));
    STEPPE_CO_TRY_VOID(co_await io::sleep_for(loop_, kLogLook, writer.stop()));
  }

  co_return co_await writer.finish();
}

io::Task<Result<>> Api::send_logs(const Request& request, http::ResponseWriter& writer) {
  STEPPE_CO_TRY(const ContainerRef container, containers_.list().find(reader_, request.container));
  if (!reader_.reads_logs(*container)) {
    co_return Error(Code::kDenied,
                    std::format("the logs of job \"{}\" need allow_socket_reads {{ logs = true }} in the "
                                "node's plugin \"docker\"",
                                container->job_id));
  }

  // No link is followed: a task could put one to its secrets into the log directory.
  const std::string path = containers_.settings().alloc_dir + "/" + container->alloc_id;
  const auto alloc = co_await run_in_turn(loop_, readings_, [&] { return kernel::Beneath::at(path); });
  if (!alloc.ok()) co_return Error(alloc.error().code(), "the logs of " + container->name + " are not available");

  STEPPE_CO_TRY_VOID(co_await writer.start(200, content_type("application/vnd.docker.multiplexed-stream")));
  co_return co_await follow_logs(request, *container, *alloc, writer);
}

io::Task<Result<>> Api::send_stats(const Request& request, http::ResponseWriter& writer) {
  STEPPE_CO_TRY(const ContainerRef container, containers_.list().find(reader_, request.container));
  STEPPE_CO_TRY_VOID(co_await writer.start(200, content_type("application/json")));

  // A single answer needs two samples for its rates.
  Sample before;
  for (bool show = request.stream || request.one_shot;; show = true) {
    STEPPE_CO_TRY(io::Permits::Held place, co_await readings_.take({.stop = writer.stop()}));
    Sample now = co_await containers_.sample(container);
    place.give_back();

    if (show) {
      const std::string text = stats_document(*container, node_, now, before);
      STEPPE_CO_TRY_VOID(co_await writer.write(text));
      if (!request.stream || !runs(*container)) co_return co_await writer.finish();
    }

    before = std::move(now);
    STEPPE_CO_TRY_VOID(co_await io::sleep_for(loop_, kStatsPeriod, writer.stop()));
  }
}

}  // namespace steppe::client::docker
