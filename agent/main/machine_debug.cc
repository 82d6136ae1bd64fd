#include "agent/main/machine_debug.h"

#include "agent/client/api/client_api.h"
#include "agent/schema/machine.pb.h"
#include "drivers/executor/session.h"
#include "init/base/text.h"
#include "init/sys/kernel/program_view.h"

namespace steppe::agent {
namespace {

io::Task<endpoint::Outcome<>> debug_machine(MachineDebug parts, const schema::MachineDebugRequest& request,
                                            const endpoint::Call& call, endpoint::Stream& stream) {
  if (!kernel::machine_programs())
    co_return endpoint::Failure(501, Code::kUnsupported, "not an appliance node: this host has a shell of its own");
  if (!parts.allowed) {
    co_return endpoint::Failure(
        403, Code::kDenied,
        "Permission denied: without ACLs this needs machine_debug = true in the machine's agent block");
  }

  drivers::ExecRequest wanted{.argv = {request.cmd().begin(), request.cmd().end()},
                              .env = {"HOME=/root", "USER=root", "LANG=C.UTF-8"},
                              .tty = request.tty()};
  const log::Logger logger = parts.logger.with(
      {{"by", call.identity().name()}, {"command", wanted.argv.empty() ? "a shell" : join(wanted.argv, " ")}});
  wanted.argv.insert(wanted.argv.begin(), {"/usr/bin/steppe-node", "run"});
  logger.warn("machine debug begins");

  auto open = [&] { return executor::open_session(parts.host, {}, {}, nullptr, std::move(wanted)); };
  auto session = co_await io::run_blocking(parts.loop, std::move(open));
  if (!session.ok()) co_return endpoint::Failure(std::move(session).error());
  const endpoint::Outcome<> ended =
      co_await client::run_exec(parts.loop, **session, request.tty(), stream, call.deadline());

  auto close = [&] { return std::exchange(*session, nullptr) != nullptr; };  // waits for the command's end
  (void)co_await io::run_blocking(parts.loop, std::move(close));
  logger.warn("machine debug has ended");
  co_return ended;
}

}  // namespace

void serve_machine_debug(endpoint::Dispatcher& dispatcher, const MachineDebug& parts) {
  dispatcher.add_stream<endpoint::Method::kMachineDebug>(
      parts.loop, [parts](const auto& request, const endpoint::Call& call, endpoint::Stream& stream) {
        return debug_machine(parts, request, call, stream);
      });
}

}  // namespace steppe::agent
