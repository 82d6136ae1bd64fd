#include "agent/cli/secure/local_agent.h"

#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <csignal>
#include <filesystem>
#include <format>

#include "agent/cli/core/config_files.h"
#include "agent/cli/core/input_file.h"
#include "agent/cli/secure/service_proxy.h"
#include "agent/config/load.h"
#include "agent/config/places.h"
#include "init/base/text.h"
#include "init/io/host_address.h"
#include "init/io/path_file.h"
#include "init/io/posix_child.h"
#include "init/machine/join_token.h"
#include "init/machine/machine_config.h"
#include "init/sys/device/interfaces.h"
#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/file_access.h"
#include "init/sys/kernel/host_file.h"
#include "init/sys/kernel/process.h"

namespace steppe::cli {
namespace {

namespace files = std::filesystem;
using machine::hcl_text;

constexpr std::string_view kUsualConfigDir = "/etc/steppe.d";
constexpr std::string_view kSettingsFile = "zz-cluster.hcl";
constexpr const char* kOwnUnit = "/etc/systemd/system/steppe.service";
constexpr const char* kUnitDropIns = "/etc/systemd/system/steppe.service.d";
constexpr Duration kStopPatience = std::chrono::minutes(5);

// Returns the package's unit, adapted to a program that no package installed.
std::string unit_for(const std::string& program) {
  constexpr std::string_view kUnit =
#include "agent/cli/secure/steppe_service.inc"
      ;
  constexpr std::string_view kPackaged = "/usr/bin/steppe";
  static_assert(kUnit.contains(kPackaged));
  return std::string(kUnit).replace(kUnit.find(kPackaged), kPackaged.size(), std::format("\"{}\"", program));
}

bool is_there(const std::string& path) { return io::kind_of_path(path) != io::PathKind::kMissing; }

bool is_service(const std::string& config_dir) {
  return is_there("/run/systemd/system") && config_dir == kUsualConfigDir;
}

std::string absolute_path(const std::string& path) {
  std::error_code ignored;
  std::string out = files::absolute(path, ignored).lexically_normal();
  if (out.size() > 1 && out.ends_with('/')) out.pop_back();
  return out;
}

std::string name_of_host() {
  std::array<char, 256> name{};
  return gethostname(name.data(), name.size() - 1) == 0 ? name.data() : "localhost";
}

bool only_local(const std::string& address) {
  return address == "127.0.0.1" || address == "::1" || address == "localhost";
}

Result<> check_writable(files::path path) {
  while (!is_there(path) && path.has_relative_path()) path = path.parent_path();
  if (access(path.c_str(), W_OK) == 0) return {};
  return {Code::kDenied, std::format("{} cannot be written: run this command with sudo", path.string())};
}

Result<std::vector<config::File>> files_in(const std::string& directory) {
  if (!is_there(directory)) return std::vector<config::File>();

  Result<std::vector<config::File>> read = read_config_files({directory});
  if (read.ok() || read.error().code() != Code::kDenied) return read;
  return {Code::kDenied, read.error().message() + ": run this command with sudo"};
}

// The script gets `arguments` as $1 and so on. The agent inherits the environment, but no credential of the caller.
io::Task<Result<>> run_script(Context& context, std::string script, std::vector<std::string> arguments = {}) {
  io::SpawnOptions options{.program = "/bin/sh", .arguments = {"-c", script, "sh"}};
  options.arguments.insert(options.arguments.end(), arguments.begin(), arguments.end());
  options.descriptors = {{STDIN_FILENO, 0}, {STDOUT_FILENO, 1}, {STDERR_FILENO, 2}};
  for (const auto& [key, value] : context.environment()) {
    if (key != "NOMAD_TOKEN" && key != "STEPPE_TOKEN" && key != "CONSUL_HTTP_TOKEN" && key != "SUDO_COMMAND")
      options.environment.push_back(std::format("{}={}", key, value));
  }

  const std::unique_ptr<io::Processes> processes = io::make_posix_processes(context.loop());
  STEPPE_CO_TRY(const std::unique_ptr<io::Child> child, processes->spawn(options));
  STEPPE_CO_TRY(const io::ExitStatus status, co_await child->wait({}));
  if (!status.ok()) co_return Error(Code::kIo, std::format("`{}` failed", script));
  co_return Result<>();
}

// Returns the process that holds the lock of a data directory, or 0.
Result<int> agent_using(const std::string& data_dir) {
  if (!is_there(data_dir + "/lock")) return 0;
  STEPPE_TRY(const kernel::Fd file, kernel::open_host(data_dir + "/lock", O_RDONLY));

  struct flock holder = {};
  holder.l_type = F_WRLCK;
  if (::fcntl(file.get(), F_GETLK, &holder) != 0) return Error::from_errno(errno, "the lock of " + data_dir);
  if (holder.l_type == F_UNLCK) return 0;
  if (holder.l_pid <= 0)
    return {Code::kDenied, std::format("an agent in another container uses {}: stop it there", data_dir)};
  return holder.l_pid;
}

// An agent recovers from SIGKILL as from any other end.
int signal_that_keeps_tasks(const config::AgentConfig& config) {
  if (!config.leave_on_terminate) return SIGTERM;
  return config.leave_on_interrupt ? SIGKILL : SIGINT;
}

}  // namespace

Result<LocalAgent> LocalAgent::find(const Flags& flags) {
  LocalAgent agent;
  agent.directory_ = absolute_path(flags.text("config-dir", kUsualConfigDir));
  agent.advertise_ = flags.text("advertise");
  agent.name_ = flags.text("name");
  if (flags.given("advertise") && !enrollment::may_request(agent.advertise_))
    return {Code::kInvalid, "-advertise is an IP address or a DNS name, without a port"};

  STEPPE_TRY(const std::vector<config::File> found, files_in(agent.directory_));
  std::vector<std::string> ignored;
  config::AgentConfig& config = agent.config_;
  STEPPE_TRY_VOID(config::load(found, &config, &ignored));

  if (const auto own = std::ranges::find(found, agent.settings_path(), &config::File::name); own != found.end()) {
    config::AgentConfig earlier;
    STEPPE_TRY_VOID(config::load(std::vector<config::File>{*own}, &earlier, &ignored));
    if (!flags.given("advertise")) agent.advertise_ = earlier.advertise.rpc;
    if (!flags.given("name")) agent.name_ = earlier.name;
    agent.overrides_bind_ = own->text.contains("bind_addr");
  }

  if (flags.given("data-dir")) config.data_dir = absolute_path(flags.text("data-dir"));
  if (config.data_dir.empty()) config.data_dir = "/var/lib/steppe";
  if (!agent.name_.empty()) config.name = agent.name_;
  if (config.name.empty()) config.name = name_of_host();
  return agent;
}

std::string LocalAgent::settings_path() const { return std::format("{}/{}", directory_, kSettingsFile); }

enrollment::Applicant LocalAgent::applicant() const {
  std::vector<std::string> names = config_.http_api_host_names;
  names.insert(names.end(), {name_of_host(), advertise_});
  enrollment::Applicant who = enrollment::this_host(config_.name, std::move(names));
  who.node_pool = config_.client.node_pool;
  return who;
}

std::string LocalAgent::server_dir() const {
  return config_.server.data_dir.empty() ? config_.data_dir + "/server" : config_.server.data_dir;
}

bool LocalAgent::is_enrolled() const { return is_there(std::format("{}/{}", config_.data_dir, enrollment::kFileName)); }

bool LocalAgent::has_data() const {
  return is_there(config_.data_dir + "/lock") || is_there(server_dir()) || is_enrolled();
}

Result<schema::Enrollment> LocalAgent::read_enrollment() const {
  STEPPE_TRY_VOID(check_writable(config_.data_dir));
  if (is_enrolled()) return enrollment::read_enrollment(config_.data_dir);
  return {Code::kNotFound, std::format("this host has not joined a cluster: {} has no {} (see -config-dir)",
                                       config_.data_dir, enrollment::kFileName)};
}

std::string LocalAgent::url() const { return "https://" + api_address(); }

std::string LocalAgent::api_address() const {
  const auto cards = device::enumerate_with_routes().value_or(std::vector<device::Interface>());
  std::string host = config::listen_address(config_, &cards).value_or("0.0.0.0");
  if (host == "0.0.0.0" || host == "::") host = "127.0.0.1";
  return io::HostAddress{host, static_cast<uint16_t>(config_.ports.http)}.text();
}

Result<> LocalAgent::check_blank(io::Network& network) const {
  const std::string& data = config_.data_dir;
  if (is_enrolled())
    return {Code::kExists,
            "this host is in a cluster already: `steppe cluster token create` lets others join it, and `steppe cluster "
            "leave` takes it out (with -force if it is the only server, which ends that cluster)"};
  STEPPE_TRY_VOID(check_writable_files());

  for (const std::string& part :
       {data + "/server", data + "/client", config_.server.data_dir, config_.client.state_dir}) {
    if (part.empty() || io::list_path(part).value_or(std::vector<std::string>()).empty()) continue;
    return {Code::kExists, std::format("this host holds an agent's data in {}: keep it with `steppe cluster adopt`, or "
                                       "put it aside with `steppe cluster leave -force`",
                                       part)};
  }

  const auto cards = device::enumerate_with_routes().value_or(std::vector<device::Interface>());
  STEPPE_TRY(const std::string ip, config::listen_address(config_, &cards));
  STEPPE_TRY_VOID(network.listen({.ip = ip, .port = static_cast<uint16_t>(config_.ports.http)})
                      .wrap("the API's port is not free (stop the agent that runs here)"));
  return {};
}

Result<> LocalAgent::check_server_ports(io::Network& network) const {
  const auto cards = device::enumerate_with_routes().value_or(std::vector<device::Interface>());
  for (const auto& [service, port] :
       {std::pair{config::Service::kRpc, config_.ports.rpc}, std::pair{config::Service::kSerf, config_.ports.serf}}) {
    STEPPE_TRY(const std::string ip, config::listen_address(config_, &cards, service));
    STEPPE_TRY_VOID(network.listen({.ip = ip, .port = static_cast<uint16_t>(port)})
                        .wrap(std::format("a server needs port {}, which is not free", port)));
  }
  return {};
}

Result<> LocalAgent::check_writable_files() const {
  STEPPE_TRY_VOID(check_writable(directory_));
  return check_writable(config_.data_dir);
}

// Tasks of other users pass through it on the way to their own directories.
Result<> LocalAgent::make_data_dir() const {
  std::error_code failed;
  if (files::create_directories(config_.data_dir, failed))
    files::permissions(config_.data_dir, files::perms::owner_all | files::perms::group_exec | files::perms::others_exec,
                       failed);
  if (failed) return Error::from_errno(failed.value(), "mkdir " + config_.data_dir);
  return {};
}

std::string LocalAgent::settings_for(std::string_view role, std::string_view origin, const std::string& region) const {
  std::string out = "# Written by `steppe cluster`. It overrides the other files of this directory.\n";
  out += std::format("data_dir = {}\nregion = {}\n", hcl_text(config_.data_dir), hcl_text(region));
  if (!name_.empty()) out += std::format("name = {}\n", hcl_text(name_));
  if (overrides_bind_ || only_local(config_.bind_addr)) out += "bind_addr = \"0.0.0.0\"\n";
  if (!advertise_.empty())
    out += std::format("\nadvertise {{\n  http = {0}\n  rpc  = {0}\n  serf = {0}\n}}\n", hcl_text(advertise_));

  out += "\n# Certificates from the cluster, ACLs and strict introductions.\ncluster {\n  enabled = true\n}\n";
  out += std::format("\nserver {{\n  enabled          = {}\n  bootstrap_expect = {}\n}}\n",
                     role == machine::kServerRole, origin == enrollment::kCreated ? 1 : 0);
  return out + std::format("\nclient {{\n  enabled = {}\n}}\n", runs_tasks_);
}

Result<> LocalAgent::check_settings(const std::string& text) const {
  STEPPE_TRY(std::vector<config::File> all, files_in(directory_));
  std::erase_if(all, [&](const config::File& file) { return file.name == settings_path(); });
  all.push_back({settings_path(), text});

  config::AgentConfig config;
  std::vector<std::string> ignored;
  STEPPE_TRY_VOID(config::load(all, &config, &ignored));
  STEPPE_TRY_VOID(config::check(config, false).wrap(directory_));
  return check_writable(directory_);
}

Result<> LocalAgent::write_settings(const std::string& text) const {
  std::error_code failed;
  files::create_directories(directory_, failed);
  if (failed) return Error::from_errno(failed.value(), "mkdir " + directory_);

  STEPPE_TRY(const kernel::Beneath directory, kernel::Beneath::at(directory_));
  return directory.write(kSettingsFile, as_bytes(text), 0644, kernel::Beneath::Sync::kYes);
}

io::Task<Result<std::string>> LocalAgent::start(Context& context) const {
  std::error_code failed;
  const std::string program = files::read_symlink("/proc/self/exe", failed);
  if (failed) co_return Error::from_errno(failed.value(), "/proc/self/exe");

  if (is_service(directory_)) {
    const Result<> known = co_await run_script(context, "systemctl cat steppe.service >/dev/null 2>&1");
    if (!known.ok()) STEPPE_CO_TRY_VOID(io::create_path(kOwnUnit, unit_for(program)));
    if (names_proxy(context.environment())) {
      STEPPE_CO_TRY_VOID(write_service_proxy(kUnitDropIns, context.environment()));
      context.ui().line(std::format("The agent gets this command's proxy variables from {}.", kUnitDropIns));
    }
    STEPPE_CO_TRY_VOID(
        co_await run_script(context, "systemctl daemon-reload && systemctl enable --quiet --now steppe.service"));
    co_return "journalctl -u steppe";
  }

  const std::string script = R"(cd / && (umask 077; : >>"$3/agent.log") || exit
setsid "$1" agent -config "$2" </dev/null >>"$3/agent.log" 2>&1 &
echo $! >"$3/agent.pid")";
  // GCC 14 crashes on this list inside the macro.
  const std::vector<std::string> arguments{program, directory_, config_.data_dir};
  STEPPE_CO_TRY_VOID(co_await run_script(context, script, arguments));
  context.ui().warn(
      std::format("The agent runs in the background, not as a service. After a reboot, run: {} agent -config {}",
                  context.program(), directory_));
  co_return config_.data_dir + "/agent.log";
}

Result<> LocalAgent::check_running() const {
  const Result<std::string> pid = read_input_file(config_.data_dir + "/agent.pid", Bytes::kib(1), Input::kBytes);
  if (is_service(directory_) || !pid.ok()) return {};

  const Result<std::string> status =
      read_input_file(std::format("/proc/{}/stat", trim(*pid)), Bytes::kib(4), Input::kBytes);
  if (status.ok() && !status->contains(") Z ")) return {};

  const std::string log = read_input_file(config_.data_dir + "/agent.log", Bytes::mib(1), Input::kBytes).value_or("");
  return {Code::kIo, std::format("the agent is configured, but has exited: {}", split(trim(log), '\n').back())};
}

io::Task<Result<>> LocalAgent::stop(Context& context, Tasks tasks) const {
  STEPPE_CO_TRY(const int pid, agent_using(config_.data_dir));
  if (const auto process = kernel::Process::open(pid); pid != 0 && process.ok()) {
    (void)process->signal(tasks == Tasks::kStop ? SIGUSR2
                                                : signal_that_keeps_tasks(config_));  // It may have just ended.
    STEPPE_CO_TRY(const bool ended, process->wait(kStopPatience));
    if (!ended)
      co_return Error(Code::kTimeout,
                      std::format("the agent (process {}) does not end: kill it, and run this command again", pid));
  }

  // systemd may be about to restart an agent that has failed.
  if (is_service(directory_))
    STEPPE_CO_TRY_VOID(co_await run_script(
        context, "! systemctl cat steppe.service >/dev/null 2>&1 || systemctl stop steppe.service"));
  co_return Result<>();
}

io::Task<Result<CleanedHost>> LocalAgent::stop_and_clean(Context& context) const {
  if (!context.host_cleanup()) co_return Error(Code::kUnsupported, "this program has no agent");
  if (!has_data())
    co_return Error(Code::kNotFound,
                    std::format("no agent has run with the data directory {} (see -config-dir)", config_.data_dir));
  STEPPE_CO_TRY_VOID(co_await stop(context, Tasks::kStop));

  STEPPE_CO_TRY(
      const kernel::Fd lock,
      kernel::lock_file(config_.data_dir + "/lock").wrap("the agent was started again: stop what supervises it"));
  std::vector<std::string> arguments{"-client", "-data-dir", config_.data_dir};
  if (is_there(directory_)) arguments.insert(arguments.end(), {"-config", directory_});
  co_return context.host_cleanup()(arguments);
}

io::Task<Result<>> LocalAgent::uninstall(Context& context) const {
  if (is_service(directory_))
    STEPPE_CO_TRY_VOID(co_await run_script(
        context, "! systemctl cat steppe.service >/dev/null 2>&1 || systemctl disable --quiet steppe.service"));
  if (is_service(directory_)) STEPPE_CO_TRY_VOID(remove_service_proxy(kUnitDropIns));

  for (const std::string& path : {std::format("{}/{}", config_.data_dir, enrollment::kFileName), settings_path()}) {
    std::error_code failed;
    files::remove(path, failed);
    if (failed) co_return Error::from_errno(failed.value(), "delete " + path);
  }
  co_return Result<>();
}

Result<std::string> LocalAgent::put_aside(const std::string& directory, WallTime now) const {
  if ((absolute_path(config_.data_dir) + "/").starts_with(absolute_path(directory) + "/")) return directory;
  if (io::list_path(directory).value_or(std::vector<std::string>()).empty()) return std::string();

  std::string aside = std::format("{}.left-{}", absolute_path(directory), now.unix_ns / 1'000'000'000);
  std::error_code failed;
  files::rename(absolute_path(directory), aside, failed);
  if (!failed) return aside;
  return Error::from_errno(failed.value(),
                           std::format("rename {} (empty it yourself, and run this command again)", directory));
}

}  // namespace steppe::cli
