#include "agent/monitoring/changes/mirror.h"

#include <format>

#include "init/io/backoff.h"

namespace steppe::changes {
namespace {

constexpr Duration kNewsWait = std::chrono::seconds(50), kCopyLimit = std::chrono::seconds(70);
constexpr Duration kMembersPeriod = std::chrono::seconds(1);
constexpr io::Backoff::Steps kCopyRetries{std::chrono::milliseconds(250), std::chrono::seconds(5)};

}  // namespace

io::Task<endpoint::Outcome<>> Mirror::answer(const schema::ChangeCopyRequest& request, io::Deadline deadline,
                                             schema::ChangeCopyReply& reply) {
  if (!request.name().empty()) {
    STEPPE_CO_TRY(const std::string bytes, co_await journal_.read(request.name(), request.offset(), kPieceBytes));
    reply.set_piece(std::string(first_piece(bytes)));
    co_return endpoint::Outcome<>();
  }

  const bool is_continued = request.origin() == journal_.origin();
  deadline.at = std::min(deadline.at, core_.loop.now() + kNewsWait);
  if (is_continued && request.version() == journal_.version()) (void)co_await journal_.grown().wait(deadline);

  reply.set_origin(journal_.origin());
  reply.set_version(journal_.version());
  for (const auto& [name, segment] : journal_.segments()) {
    if (is_continued && segment.version <= request.version()) continue;

    schema::ChangeSegment& listed = *reply.add_segments();
    listed.set_name(name);
    listed.set_size(segment.size);
    listed.set_newest(segment.newest);
  }
  co_return endpoint::Outcome<>();
}

io::Task<Result<schema::ChangeCopyReply>> Mirror::ask(const std::string& id, const schema::ChangeCopyRequest& request,
                                                      std::stop_token stop) {
  const connections::ConnectionPtr server = pool_.server(id);
  if (server == nullptr) co_return Error(Code::kUnavailable, "it is not reached");

  const endpoint::CallContext context{.home = &core_.loop,
                                      .peer = {.role = endpoint::CertificateRole::kServer},
                                      .deadline = io::Deadline::in(core_.loop, kCopyLimit, std::move(stop))};
  const auto reply = co_await server->caller->call<endpoint::Method::kChangesCopy>(request, context);
  if (reply.ok()) co_return std::move(**reply);
  if (reply.error().code() == Code::kUnsupported) co_return Error(Code::kUnsupported, "its release keeps none");
  co_return Error(reply.error());
}

io::Task<Result<>> Mirror::copy_segment(const std::string& id, const schema::ChangeSegment& segment,
                                        std::stop_token stop) {
  schema::ChangeCopyRequest request;
  request.set_name(segment.name());
  while (journal_.lacks(segment.name(), segment.size(), segment.newest())) {
    request.set_offset(journal_.size_of(segment.name()));
    STEPPE_CO_TRY(const schema::ChangeCopyReply reply, co_await ask(id, request, stop));
    if (reply.piece().empty()) break;

    STEPPE_CO_TRY_VOID(co_await journal_.append_copy(segment.name(), request.offset(), reply.piece()));
  }
  co_return Result<>();
}

io::Task<Result<>> Mirror::copy_news(const std::string& id, Source& source, std::stop_token stop) {
  schema::ChangeCopyRequest request;
  // After a failure it asks for all, which is answered at once and so shows that the trouble is over.
  if (source.trouble.empty()) request.set_origin(source.origin);
  request.set_version(source.version);
  STEPPE_CO_TRY(const schema::ChangeCopyReply news, co_await ask(id, request, stop));

  const uint64_t before = journal_.version();
  for (const schema::ChangeSegment& segment : news.segments())
    STEPPE_CO_TRY_VOID(co_await copy_segment(id, segment, stop));
  if (journal_.version() != before) STEPPE_CO_TRY_VOID(co_await journal_.trim());

  source = {news.origin(), news.version(), ""};
  co_return Result<>();
}

bool Mirror::is_member(const std::string& id) const {
  return id != pool_.card().server_id && server::find_server(core_.servers, id) != nullptr;
}

io::Task<void> Mirror::follow(std::string id, std::stop_token stop) {
  Source& source = sources_[id];
  io::Backoff backoff(core_.loop, core_.rng, kCopyRetries);
  while (!stop.stop_requested() && is_member(id)) {
    const Result<> copied = co_await copy_news(id, source, stop);
    if (copied.ok()) {
      backoff.reset();
      continue;
    }

    source.trouble = copied.error().message();
    (void)co_await backoff.wait(stop);
  }
  sources_.erase(id);
}

io::Task<void> Mirror::run(std::stop_token stop) {
  io::Scope followers(core_.loop);
  do {
    for (const server::ServerInfo& server : core_.servers) {
      if (is_member(server.id) && sources_.try_emplace(server.id).second) followers.spawn(follow(server.id, stop));
    }
  } while ((co_await io::sleep_for(core_.loop, kMembersPeriod, stop)).ok());
  co_await followers.join();
}

std::vector<std::string> Mirror::gaps() const {
  std::vector<std::string> out;
  for (const server::ServerInfo& server : core_.servers) {
    if (!is_member(server.id)) continue;

    const auto found = sources_.find(server.id);
    const std::string trouble = found == sources_.end() ? Source().trouble : found->second.trouble;
    if (!trouble.empty())
      out.push_back(std::format("Records of the server {} may be missing: {}", server.name, trouble));
  }
  return out;
}

}  // namespace steppe::changes
