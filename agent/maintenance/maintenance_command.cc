#include "agent/maintenance/maintenance_command.h"

#include <signal.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include <cstdio>
#include <format>
#include <memory>
#include <optional>

#include "agent/http/server.h"
#include "agent/maintenance/maintenance_api.h"
#include "agent/maintenance/setup.h"
#include "agent/maintenance/setup_page.h"
#include "agent/tls/server_identity.h"
#include "init/base/text.h"
#include "init/io/epoll_loop.h"
#include "init/io/posix_child.h"
#include "init/io/posix_net.h"
#include "init/machine/applied_document.h"
#include "init/machine/machine_config.h"
#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/self_confine.h"

namespace steppe::maintenance {
namespace {

class StderrSink final : public log::Sink {
 public:
  void write(const log::Record& record) override {
    const std::string line = log::render(record);
    if (::write(STDERR_FILENO, line.data(), line.size()) < 0) return;
  }
};

void say(const std::string& line) {
  const std::string text = line + "\n";
  if (::write(STDOUT_FILENO, text.data(), text.size()) < 0) return;
}

// To a command that asks as if an agent were here.
constexpr const char* kWaits = "this machine waits for its configuration: steppe machine configure ADDRESS steppe.hcl, or open this address with https:// in a browser\n";

struct Words {
  std::string root = "/", run = "/run/steppe";
  uint16_t port = 4646;
};

Result<Words> read_words(const std::vector<std::string>& words) {
  Words out;
  Error wrong(Code::kInvalid, "expected: maintenance [-root DIR] [-run DIR] [-port N]");
  for (size_t i = 1; i < words.size(); i += 2) {
    if (i + 1 == words.size()) return wrong;
    Result<uint64_t> port = words[i] == "-port" ? parse_uint(words[i + 1]) : Result<uint64_t>(uint64_t{0});
    if (words[i] == "-root" && words[i + 1].starts_with('/')) out.root = words[i + 1];
    else if (words[i] == "-run" && words[i + 1].starts_with('/')) out.run = words[i + 1];
    else if (words[i] == "-port" && port.ok() && *port <= 65535) out.port = static_cast<uint16_t>(*port);
    else return wrong;
  }
  if (!out.root.ends_with('/')) out.root += '/';
  return out;
}

Result<Stored> store(const std::vector<machine::AppliedPlace>& places, const std::string& text) {
  STEPPE_TRY(const machine::AppliedDocument kept, machine::keep_applied(places, text));
  return Stored{kept.shown, kept.stays};
}

std::vector<std::string> status_lines(const std::optional<kernel::Beneath>& directory) {
  std::vector<std::string> out;
  Result<std::string> text = directory ? directory->read("status", Bytes::kib(64)) : Result<std::string>(std::string());
  if (!text.ok()) return out;
  for (std::string_view line : split(trim(*text), '\n')) out.emplace_back(line);
  return out;
}

io::Task<void> answer(MaintenanceApi& api, Setup& setup, io::Event& done, http::Request& request, http::ResponseWriter& writer) {
  std::optional<http::Response> response = setup_page(request);
  if (!response && setup.handles(request)) {
    response = api.refusal(request);
    if (!response) response = co_await setup.answer(request, writer);
  }
  if (!response) response = api.answer(request);

  (void)co_await writer.send(*std::move(response));
  if (api.taken()) done.set();
}

io::Task<void> until_signal(io::Loop& loop, int fd, io::Event& done, std::stop_token token) {
  if ((co_await io::wait_ready(loop, fd, io::Readiness::kReadable, io::Deadline{.stop = token})).ok()) done.set();
}

http::ServerOptions server_options() {
  http::ServerOptions out;
  out.limits = {.header_bytes = 8 << 10, .body = Bytes(machine::kMaxConfigBytes)};
  out.connections = 32;
  out.bodies = Bytes::mib(4);
  out.connections_per_address = 8;
  out.idle = std::chrono::seconds(20);
  out.body_deadline = std::chrono::seconds(30);
  out.write_deadline = std::chrono::seconds(10);
  out.in_pieces = [](std::string_view method, std::string_view path) { return method == "PUT" && path == kSnapshotRoute; };
  out.check_origin = true;
  return out;
}

struct Serving {
  io::EpollLoop& loop;
  std::unique_ptr<io::Listener> listener;
  const tls::ServerIdentity& identity;
  MaintenanceApi& api;
  Setup& setup;
  int signals;
};

io::Task<void> serve(Serving it) {
  io::Event done(it.loop);
  const log::Logger logger(std::make_shared<StderrSink>(), &io::system_clock(), log::Level::kWarn);
  MaintenanceApi& api = it.api;
  http::Server server(it.loop, io::system_rng(), logger, server_options(),
                      [&api, &it, &done](http::Request& request, http::ResponseWriter& writer) { return answer(api, it.setup, done, request, writer); });
  server.serve(it.identity.listen(std::move(it.listener), kWaits));
  io::Scope scope(it.loop);
  scope.spawn(until_signal(it.loop, it.signals, done, scope.token()));
  scope.spawn(it.setup.run(scope.token()));
  (void)co_await done.wait();
  scope.request_stop();
  co_await scope.join();
  co_await server.stop();
}

Result<std::unique_ptr<io::Listener>> listen(io::Network& network, uint16_t port) {
  // One socket for both kinds of addresses, unless this kernel has no IPv6.
  Result<std::unique_ptr<io::Listener>> both = network.listen({"", "::", port});
  return both.ok() ? std::move(both) : network.listen({"", "0.0.0.0", port});
}

Result<> run(const Words& words, server_files::MakeServerFiles make_files) {
  sigset_t set;
  ::sigemptyset(&set);
  ::sigaddset(&set, SIGTERM);
  ::sigaddset(&set, SIGINT);
  ::sigprocmask(SIG_BLOCK, &set, nullptr);
  ::signal(SIGPIPE, SIG_IGN);
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);  // nobody would read the code of one that is left over, and it would keep the port
  const kernel::Fd signals(::signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK));
  STEPPE_TRY(auto loop, io::EpollLoop::create(1));
  auto network = io::make_posix_network(*loop);
  STEPPE_TRY(std::unique_ptr<io::Listener> listener, listen(*network, words.port));
  const std::string port = std::to_string(listener->local().port);
  STEPPE_TRY(const tls::ServerIdentity identity, tls::ServerIdentity::self_signed("steppe maintenance"));
  const Secret code = make_code(io::system_rng());
  const std::vector<machine::AppliedPlace> kept = machine::applied_places(words.root);
  std::optional<kernel::Beneath> status;
  if (Result<kernel::Beneath> found = kernel::Beneath::at(words.run + "/maintenance"); found.ok()) status = *std::move(found);
  const std::unique_ptr<io::Processes> processes = io::make_posix_processes(*loop);
  Installer installer(*loop, *processes, words.root + "usr/bin/steppe-node");
  const std::string memory_path = words.root + "run/steppe/applied";
  const std::unique_ptr<server_files::ServerFiles> server_files = make_files(*loop);
  Setup setup({*loop, *network, io::system_rng(), installer, kept, memory_path, *server_files, status ? &*status : nullptr});
  kernel::Confinement confinement;
  for (const machine::AppliedPlace& place : kept) confinement.writable.push_back(place.directory.fd());
  confinement.readable.push_back(memory_path);
  if (status) confinement.readable.push_back(words.run + "/maintenance");
  STEPPE_TRY_VOID(kernel::confine_self(confinement));
  MaintenanceApi api(code, *loop,
                     {.store = [&kept](const std::string& text) { return store(kept, text); },
                      .lines = [&status] { return status_lines(status); },
                      .wrong_code = [](const std::string& peer) { say("wrong code from " + counted_address(peer)); }});
  say("port " + port);
  say("pin " + identity.pin());
  say("code " + code.reveal());
  io::start_root(*loop, serve({*loop, std::move(listener), identity, api, setup, signals.get()}), [&] { loop->stop(); });
  loop->run();
  if (!api.taken()) return Error(Code::kCancelled, "ended before a configuration came");
  return {};
}

}  // namespace

int run_maintenance_command(const std::vector<std::string>& words, server_files::MakeServerFiles make_files) {
  Result<Words> read = read_words(words);
  if (!read.ok()) {
    std::fprintf(stderr, "%s\n", read.error().message().c_str());
    return 2;
  }
  Result<> done = run(*read, make_files);
  if (done.ok() || done.error().code() == Code::kCancelled) return done.ok() ? 0 : 3;
  std::fprintf(stderr, "maintenance: %s\n", done.error().message().c_str());
  return 1;
}

}  // namespace steppe::maintenance
