#include "agent/machine/rescue/console_endpoint.h"

#include <format>

#include "agent/cluster/enrollment/server_search.h"
#include "agent/machine/rescue/start_orders.h"
#include "agent/schema/hosts.pb.h"
#include "agent/server/access/recovery_tokens.h"
#include "init/io/epoll_loop.h"
#include "init/io/path_file.h"
#include "init/io/scope.h"
#include "init/machine/console/agent_socket.h"
#include "init/sys/kernel/beneath.h"

namespace steppe::rescue {
namespace {

constexpr Duration kConsoleCall = std::chrono::seconds(20);
constexpr const char* kNotAServer = "this machine is not one of the cluster's servers: use a server's console";

// Serves one connection.
class ConsoleCall {
 public:
  using Answer = io::Task<Result<std::string>>;

  ConsoleCall(const ConsoleParts& parts, std::stop_token stop) : parts_(parts), stop_(std::move(stop)) {}

  io::Task<void> serve(io::Stream& stream) {
    const Result<std::string> request = co_await console::read_message(stream, deadline());
    if (!request.ok()) co_return;

    const std::string text = console::encode_answer(co_await answer(*request));
    (void)co_await stream.write(as_bytes(text), deadline());
    if (!restart_reason_.empty()) parts_.start_again(Error(Code::kUnavailable, restart_reason_));
  }

 private:
  io::Deadline deadline() const { return io::Deadline::in(parts_.loop, kConsoleCall, stop_); }

  io::Task<Result<schema::Enrollment>> own_enrollment() {
    return io::run_blocking(parts_.loop, [this] { return enrollment::read_enrollment(parts_.data_dir); });
  }

  Answer answer(std::string request) {
    constexpr std::string_view kServerVerb = "server ";
    server::Replica* seated = parts_.server != nullptr && parts_.server->enrolled() ? parts_.server : nullptr;
    if (request == "status") co_return console_status(parts_.status(), seated);
    if (request.starts_with(kServerVerb)) co_return co_await use_server(request.substr(kServerVerb.size()));

    if (seated == nullptr) co_return Error(Code::kDenied, kNotAServer);
    if (request == "token") co_return co_await new_token(*seated);
    if (request == "recovery-plan") co_return recovery_plan(*seated);
    if (request == "recover") co_return recover(*seated);
    co_return Error(Code::kUnsupported, "the agent does not know this request");
  }

  // The directory is in memory, so this does not block.
  Result<> restart_with_order(std::string_view name, const std::string& content, std::string why) {
    STEPPE_TRY(const kernel::Beneath orders, kernel::Beneath::at(kConsoleDirectory));
    STEPPE_TRY_VOID(orders.write(name, as_bytes(content), 0600));
    restart_reason_ = std::move(why);
    return {};
  }

  Answer use_server(std::string address) {
    const Result<schema::Enrollment> own = co_await own_enrollment();
    if (!own.ok()) co_return own.error().wrap("this machine knows no authority that a server could prove");

    enrollment::ServerApi api(parts_.loop, parts_.network, io::system_rng(), stop_);
    STEPPE_CO_TRY(const enrollment::FoundServer found,
                  co_await enrollment::check_named_server(parts_.loop, api, *own, address));
    STEPPE_CO_TRY_VOID(restart_with_order(console::kNamedServerFile, found.http + "\n" + found.rpc,
                                          "a server was named on the console"));
    co_return address + " is a server of this cluster. The agent restarts to use it, and tasks keep running.";
  }

  Result<std::string> recover(server::Replica& server) {
    STEPPE_TRY_VOID(recovery_plan(server));
    STEPPE_TRY_VOID(restart_with_order(kRecoveryOrder, "", "the quorum is recovered from the console"));
    return "The agent restarts as the cluster's only server, and tasks keep running. Then remove the lost servers with "
           "`steppe cluster member remove`, and add new ones.";
  }

  // A cluster that issues no certificates has no members, so only its leader can vouch for itself.
  Answer token_without_member(server::Replica& server) {
    if (!server.leading())
      co_return Error(Code::kDenied, "this cluster issues no certificates: use its leader's console");

    STEPPE_CO_TRY(const schema::ACLToken token,
                  co_await server::create_admin_token(server.core(), "root on " + server.own().name));
    log_token(token.accessor_id());
    co_return token.secret_id();
  }

  Answer new_token(server::Replica& server) {
    if (!server.core().settings.acl.enabled) co_return Error(Code::kInvalid, "this cluster has no ACLs");
    if (recovery_plan(server).ok())
      co_return Error(Code::kUnavailable, "there is no quorum: start the other servers, or type recover first");

    const Result<schema::Enrollment> own = co_await own_enrollment();
    if (!own.ok() && own.error().code() == Code::kNotFound) co_return co_await token_without_member(server);
    if (!own.ok()) co_return own.error();

    schema::AdminTokenRequest request;
    request.set_member_secret(own->member_secret());
    const endpoint::CallContext context{.home = &parts_.loop,
                                        .peer = {.role = endpoint::CertificateRole::kServer, .address = "console"},
                                        .deadline = deadline()};
    STEPPE_CO_TRY(const auto reply,
                  co_await parts_.cluster.call<endpoint::Method::kClusterAdminToken>(request, context));
    log_token(reply->accessor_id());
    co_return reply->token();
  }

  void log_token(const std::string& accessor) const {
    parts_.logger.warn("an administrator's token was given out on the console", {{"accessor_id", accessor}});
  }

  const ConsoleParts& parts_;
  std::stop_token stop_;
  std::string restart_reason_;
};

io::Task<void> serve_call(const ConsoleParts& parts, std::unique_ptr<io::Stream> stream, std::stop_token stop) {
  ConsoleCall call(parts, std::move(stop));
  co_await call.serve(*stream);
}

}  // namespace

io::Task<void> serve_console(ConsoleParts parts, std::stop_token stop) {
  if (io::kind_of_path(kConsoleDirectory) != io::PathKind::kDirectory) co_return;

  const auto listener =
      parts.network.listen({.unix_path = std::format("{}/{}", kConsoleDirectory, console::kSocketName)});
  if (!listener.ok()) {
    parts.logger.warn("the console cannot reach this agent", {{"error", listener.error()}});
    co_return;
  }

  io::Scope calls(parts.loop);
  while (!stop.stop_requested()) {
    auto stream = co_await (*listener)->accept({.stop = stop});
    if (stream.ok()) calls.spawn(serve_call(parts, *std::move(stream), stop));
    else (void)co_await io::sleep_for(parts.loop, std::chrono::seconds(1), stop);
  }
  co_await calls.join();
}

}  // namespace steppe::rescue
