#include "init/machine/node/machine_console.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <format>

#include "init/base/text.h"
#include "init/control/ask.h"
#include "init/io/posix_net.h"
#include "init/io/scope.h"
#include "init/machine/console/agent_socket.h"
#include "init/machine/console/line_terminal.h"
#include "init/machine/console/screen.h"
#include "init/machine/encryption/unlock.h"
#include "init/machine/install/join_log.h"
#include "init/machine/install/reset.h"
#include "init/machine/node/console.h"
#include "init/machine/node/machine_hardware.h"
#include "init/machine/node/repair_duties.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::node {
namespace {

constexpr Duration kPageInterval = std::chrono::seconds(3);
constexpr Duration kStatusLimit = std::chrono::seconds(5), kCommandLimit = std::chrono::seconds(60);
constexpr Duration kJoinCheckInterval = std::chrono::seconds(5), kMaxJoinLogPause = std::chrono::minutes(5);
constexpr size_t kMostNotices = 3;

Result<> check_key_of_state(const std::string& root, const std::string& run, const Secret& typed) {
  STEPPE_TRY(const std::string places, kernel::read_host_file(run + "/storage"));
  STEPPE_TRY(const std::unique_ptr<MachineHardware> hardware, MachineHardware::create(root));

  for (const repair::OwnPartition& partition : repair::own_partitions(places)) {
    if (partition.name != "state") continue;

    STEPPE_TRY_VOID(encryption::typed_key(*hardware, typed, partition.device));
    return {};
  }
  return {Code::kUnavailable, "the key cannot be checked, because the state partition is not in use"};
}

// `agent_status` is the answer of agent/machine/rescue/console_status.h.
bool has_joined(std::string_view agent_status) { return agent_status.contains("\njoined\n"); }

Result<std::string> mark_own_partitions(const std::string& root) {
  STEPPE_TRY(const std::unique_ptr<MachineHardware> hardware, MachineHardware::create(root));
  STEPPE_TRY(const std::vector<kernel::MountEntry> mounts, kernel::read_mountinfo());

  const Result<kernel::Beneath> state = kernel::Beneath::at(root + "state");
  return install::mark_for_reset(*hardware, mounts,
                                 state.ok() ? install::least_to_keep(*state) : install::Keep::kNothing);
}

}  // namespace

MachineConsole::MachineConsole(io::EpollLoop& loop, log::Logger logger, Flow flow)
    : loop_(loop),
      logger_(std::move(logger)),
      flow_(std::move(flow)),
      directory_(std::format("{}/{}", flow_.run, console::kDirectory)),
      network_(io::make_posix_network(loop)) {
  if (::mkdir(directory_.c_str(), 0700) != 0 && errno != EEXIST)
    logger_.error("the console cannot reach the agent", {{"error", Error::from_errno(errno, directory_)}});
}

void MachineConsole::add_notice(std::string line) {
  std::erase(notices_, line);
  if (notices_.size() == kMostNotices) notices_.erase(notices_.begin());
  notices_.push_back(std::move(line));
}

std::string MachineConsole::name() {
  const std::string own = flow_.status().name;
  return own.empty() ? "steppe" : own;
}

// A machine that waits with a damaged state partition cannot read its setting, and offers no installation. A reset is
// its last way out.
bool MachineConsole::allows_rescue() {
  const FlowStatus flow = flow_.status();
  return flow.rescue || (flow.waiting && !damaged_partition(flow_.run, "state").empty());
}

bool MachineConsole::has_damaged_partition() {
  return !damaged_partition(flow_.run, "state").empty() || !damaged_partition(flow_.run, "data").empty();
}

bool MachineConsole::is_encrypted() { return ::access((flow_.run + "/encrypted").c_str(), F_OK) == 0; }

io::Task<Result<>> MachineConsole::check_recovery_key(Secret typed) {
  auto work = [&] { return check_key_of_state(flow_.root, flow_.run, typed); };
  Result<> fits = co_await io::run_blocking(loop_, work);
  if (!fits.ok()) logger_.warn("a recovery key was refused on the console", {{"error", fits.error()}});
  co_return fits;
}

io::Task<Result<std::string>> MachineConsole::ask(std::string request) {
  const Duration limit = request == "status" ? kStatusLimit : kCommandLimit;
  return console::ask_agent(*network_, directory_, std::move(request), io::Deadline::in(loop_, limit, stop_));
}

io::Task<Result<>> MachineConsole::reset() {
  auto work = [this] { return mark_own_partitions(flow_.root); };
  STEPPE_CO_TRY_VOID(co_await io::run_blocking(loop_, work));

  flow_.reboot("it was reset on the console");
  co_return Result<>();
}

io::Task<Result<>> MachineConsole::repair() {
  auto work = [this] { return order_repair(flow_.root, flow_.run); };
  STEPPE_CO_TRY_VOID(co_await io::run_blocking(loop_, work));

  flow_.reboot("a repair was asked for on the console");
  co_return Result<>();
}

io::Task<Result<std::string>> MachineConsole::name_server(std::string address) {
  logger_.info("a server was named on the console", {{"address", address}});
  Result<std::string> answer = co_await ask("server " + address);
  if (answer.ok() || answer.error().code() != Code::kNotFound) co_return answer;

  STEPPE_CO_TRY(const kernel::Beneath directory, kernel::Beneath::at(directory_));
  STEPPE_CO_TRY_VOID(directory.write(console::kNamedServerFile, as_bytes(address), 0600));
  flow_.retry_agent();
  co_return std::format(
      "The agent is not running yet. It will try {}, which must prove the authority of this machine's join token.",
      address);
}

io::Task<console::StatusPage> MachineConsole::gather_page() {
  const FlowStatus flow = flow_.status();
  console::StatusPage page = page_of_flow(flow);
  if (flow.waiting || !flow.network.online()) page.notices = notices_;

  auto look = [&] {
    add_boot_status(flow_.root, flow_.run, page);
    return control::ask({.verb = control::Verb::kState}, kStatusLimit, flow_.run + "/control");
  };
  const Result<control::Reply> services = co_await io::run_blocking(loop_, look);
  if (services.ok()) add_service_status(*services, page);

  if (!flow.waiting) add_agent_status(co_await ask("status"), page);
  co_return page;
}

io::Task<Result<std::string>> MachineConsole::carry_out(ConsoleLine line, console::Terminal& terminal) {
  console::Rescue rescue(loop_, *this, terminal, stop_);
  switch (line.kind) {
    case ConsoleLine::Kind::kHelp: co_return std::string(kConsoleHelp);
    case ConsoleLine::Kind::kShow: co_return console::plain_page(co_await gather_page());
    case ConsoleLine::Kind::kAddress: co_return flow_.set_address(std::move(line));
    case ConsoleLine::Kind::kServer: co_return co_await name_server(line.server);
    case ConsoleLine::Kind::kToken: co_return co_await rescue.token();
    case ConsoleLine::Kind::kRecover: co_return co_await rescue.recover();
    case ConsoleLine::Kind::kRepair: co_return co_await rescue.repair();
    case ConsoleLine::Kind::kReset: co_return co_await rescue.reset();
    case ConsoleLine::Kind::kNothing: break;
  }
  co_return std::string();
}

io::Task<void> MachineConsole::serve_commands(console::Terminal& terminal) {
  while (true) {
    const Result<std::string> text = co_await terminal.read_line("", console::Input::kCommand, {.stop = stop_});
    if (!text.ok()) co_return;

    Result<ConsoleLine> line = read_console_line(*text);
    if (!line.ok()) {
      // A running machine does not answer noise on a serial line, or a device at its other end.
      const bool is_noise = line.error().code() == Code::kNotFound && &terminal != screen_ && !flow_.status().waiting;
      if (!is_noise) terminal.print(line.error().message());
      continue;
    }

    const Result<std::string> answer = co_await carry_out(*std::move(line), terminal);
    if (!answer.ok()) terminal.print("Error: " + answer.error().message());
    else if (!answer->empty()) terminal.print(*answer);
  }
}

io::Task<void> MachineConsole::serve_log_terminal(std::string path) {
  Result<kernel::Fd> device = kernel::open_host(path, O_RDWR | O_NONBLOCK);
  if (!device.ok()) co_return;

  console::LineTerminal terminal(loop_, *std::move(device));
  co_await serve_commands(terminal);
}

io::Task<void> MachineConsole::serve_screen() {
  const std::string path = std::format("{}dev/tty{}", flow_.root, console::kPageTerminal);
  Result<kernel::Fd> device = kernel::open_host(path, O_RDWR | O_NONBLOCK);
  if (!device.ok()) co_return;

  console::Screen screen(loop_, *std::move(device));
  screen_ = &screen;
  io::Scope keyboard(loop_);
  keyboard.spawn(serve_commands(screen));

  do {
    screen.show(co_await gather_page());
  } while ((co_await io::sleep_for(loop_, kPageInterval, stop_)).ok());

  co_await keyboard.join();
  screen_ = nullptr;
}

// The writes get rarer, so that a machine that never joins does not wear out its disk.
io::Task<void> MachineConsole::keep_join_log() {
  const MonoTime start = loop_.now();
  MonoTime write_at = start;

  do {
    const Result<std::string> agent = co_await ask("status");
    if (agent.ok() && has_joined(*agent)) {
      const Result<> removed =
          co_await io::run_blocking(loop_, [this] { return install::remove_join_log(flow_.root); });
      if (removed.ok()) co_return;
    }
    if (loop_.now() < write_at) continue;

    console::StatusPage page = co_await gather_page();
    page.code.clear();
    auto write = [&] { return install::write_join_log(flow_.root, console::plain_page(page)); };
    const Result<> written = co_await io::run_blocking(loop_, write);
    if (!written.ok()) logger_.warn("the join log is not written", {{"error", written.error()}});
    write_at = loop_.now() + std::min((loop_.now() - start) / 4, kMaxJoinLogPause);
  } while ((co_await io::sleep_for(loop_, kJoinCheckInterval, stop_)).ok());
}

io::Task<void> MachineConsole::run(std::stop_token stop) {
  stop_ = std::move(stop);
  io::Scope terminals(loop_);
  const std::string log_screen = std::format("{}dev/tty{}", flow_.root, console::kLogTerminal);

  for (const std::string& path : console_devices(flow_.root)) {
    // tty0 stands for the virtual terminal that is in front.
    const bool is_screen = path.ends_with("/tty0") || path == log_screen;
    terminals.spawn(serve_log_terminal(is_screen ? log_screen : path));
    if (is_screen) terminals.spawn(serve_screen());
  }
  if (install::has_join_log(flow_.root)) terminals.spawn(keep_join_log());
  co_await terminals.join();
}

}  // namespace steppe::node
