#include "agent/fetch/hub/lookup_child.h"

#include <csignal>
#include <cstdlib>
#include <format>

#include "agent/fetch/https_files.h"
#include "agent/fetch/hub/hub_client.h"
#include "agent/fetch/resolving_connector.h"
#include "agent/lib/resolver/name_channel.h"
#include "agent/model/hub/model_files.h"
#include "init/base/text.h"
#include "init/io/epoll_loop.h"
#include "init/io/posix_child.h"
#include "init/io/posix_net.h"
#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/process.h"
#include "init/sys/kernel/self_confine.h"

namespace steppe::hub {
namespace {

constexpr int kRequestFd = 3, kReplyFd = 4;
constexpr Bytes kMaxMessage = Bytes::mib(1);
// The child ends by itself first, and says which request took too long. Only resolving a name can outlast that.
constexpr Duration kChildLimit = std::chrono::seconds(40), kParentLimit = std::chrono::seconds(45);

std::string variable(const char* name) {
  const char* value = std::getenv(name);
  return value == nullptr ? "" : value;
}

Result<> confine() {
  kernel::Confinement confinement;
  confinement.readable = client::files_for_https();
  STEPPE_TRY_VOID(kernel::confine_self(confinement));
  return {};
}

io::Task<void> ask_hub(io::Loop& loop, Question question, Result<schema::ModelPin>& pin) {
  const auto network = io::make_posix_network(loop);
  client::ResolvingConnector connector(loop, *network, client::proxies_of_environment());
  pin = co_await find_pin(loop, connector, std::move(question), io::Deadline::in(loop, kChildLimit));
}

Result<schema::ModelPin> look_up_confined() {
  STEPPE_TRY(const std::string encoded, kernel::read_all(kernel::Fd(kRequestFd), "the request", kMaxMessage));
  STEPPE_TRY_VOID(confine());

  schema::ModelLookupRequest request;
  if (!request.ParseFromString(encoded)) return Error(Code::kCorrupt, "the lookup's request is damaged");
  STEPPE_TRY(ModelSource source, ModelSource::parse(request.artifact()));
  Question question{variable(kEndpointVariable), std::move(source), Secret(request.token()),
                    request.artifact().model_pin().commit()};

  STEPPE_TRY(const auto loop, io::EpollLoop::create(1));
  Result<schema::ModelPin> pin = Error(Code::kUnavailable, "the Hub was not asked");
  io::start_root(*loop, ask_hub(*loop, std::move(question), pin), [&] { loop->stop(); });
  loop->run();
  return pin;
}

Result<schema::ModelPin> read_reply(const kernel::Fd& file, const io::ExitStatus& exit) {
  STEPPE_TRY(const std::string encoded, kernel::read_all(file, "the lookup's reply", kMaxMessage));
  schema::ModelLookupReply reply;
  if (!exit.ok() || !reply.ParseFromString(encoded)) {
    return Error(
        Code::kUnavailable,
        std::format("the lookup's process ended without an answer (exit code {}, signal {})", exit.code, exit.signal));
  }

  if (!reply.has_pin()) return Error(Code::kUnavailable, reply.failure());
  return reply.pin();
}

}  // namespace

int run_lookup_command() {
  (void)std::signal(SIGPIPE, SIG_IGN);
  Result<schema::ModelPin> pin = look_up_confined();

  schema::ModelLookupReply reply;
  if (pin.ok()) *reply.mutable_pin() = *std::move(pin);
  else reply.set_failure(to_utf8(pin.error().message()));
  return kernel::write_all(kernel::Fd(kReplyFd), "the reply", as_bytes(reply.SerializeAsString())).ok() ? 0 : 1;
}

io::Task<Result<schema::ModelPin>> look_up_in_child(io::Loop& loop, LookupSettings settings, std::string endpoint,
                                                    schema::ModelLookupRequest request, std::stop_token stop) {
  const std::string encoded = request.SerializeAsString();
  STEPPE_CO_TRY(const kernel::Fd sealed,
                kernel::sealed_memfd("model-request", as_bytes(encoded), kernel::Executable::kNo));
  STEPPE_CO_TRY(const kernel::Fd reply, kernel::memory_file("model-reply"));

  io::SpawnOptions options{.program = std::move(settings.program),
                           .arguments = {kLookupCommand},
                           .environment = {std::format("{}={}", kEndpointVariable, endpoint)},
                           .descriptors = {{sealed.get(), kRequestFd}, {reply.get(), kReplyFd}}};
  options.environment.insert(options.environment.end(), settings.environment.begin(), settings.environment.end());
  resolver::NameChannel names(loop, std::move(settings.catalog));
  STEPPE_CO_TRY_VOID(names.offer_to(options));

  const std::unique_ptr<io::Processes> processes = io::make_posix_processes(loop);
  STEPPE_CO_TRY(const std::unique_ptr<io::Child> child, processes->spawn(options));
  const Result<io::ExitStatus> exit =
      co_await names.serve_and_wait(*child, io::Deadline::in(loop, kParentLimit, std::move(stop)));
  if (!exit.ok()) co_return exit.error().wrap("ask " + endpoint);
  co_return read_reply(reply, *exit);
}

}  // namespace steppe::hub
