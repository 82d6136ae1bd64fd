#include "agent/cli/secure/local_agent.h"

#include <unistd.h>

#include <array>
#include <filesystem>
#include <format>

#include "agent/cli/core/config_files.h"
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

namespace steppe::cli {
namespace {

namespace files = std::filesystem;
using machine::hcl_text;

constexpr std::string_view kUsualConfigDir = "/etc/steppe.d";
constexpr std::string_view kSettingsFile = "zz-cluster.hcl";
constexpr const char* kOwnUnit = "/etc/systemd/system/steppe.service";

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
  return read_config_files({directory});
}

// The script gets `arguments` as $1 and so on. The agent inherits the environment, but no credential of the caller.
io::Task<Result<>> run_script(Context& context, std::string script, std::vector<std::string> arguments = {}) {
  io::SpawnOptions options{.program = "/bin/sh", .arguments = {"-c", script, "sh"}};
  options.arguments.insert(options.arguments.end(), arguments.begin(), arguments.end());
  options.descriptors = {{STDIN_FILENO, 0}, {STDOUT_FILENO, 1}, {STDERR_FILENO, 2}};
  for (const auto& [key, value] : context.environment()) {
    if (key != "NOMAD_TOKEN" && key != "STEPPE_TOKEN" && key != "SUDO_COMMAND")
      options.environment.push_back(std::format("{}={}", key, value));
  }

  const std::unique_ptr<io::Processes> processes = io::make_posix_processes(context.loop());
  STEPPE_CO_TRY(const std::unique_ptr<io::Child> child, processes->spawn(options));
  STEPPE_CO_TRY(const io::ExitStatus status, co_await child->wait({}));
  if (!status.ok()) co_return Error(Code::kIo, std::format("`{}` failed", script));
  co_return Result<>();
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
  return enrollment::this_host(config_.name, std::move(names));
}

std::string LocalAgent::url() const {
  const auto cards = device::enumerate_with_routes().value_or(std::vector<device::Interface>());
  std::string host = config::listen_address(config_, &cards).value_or("0.0.0.0");
  if (host == "0.0.0.0" || host == "::") host = "127.0.0.1";
  return "https://" + io::HostAddress{host, static_cast<uint16_t>(config_.ports.http)}.text();
}

Result<> LocalAgent::check_blank(io::Network& network) const {
  const std::string& data = config_.data_dir;
  if (is_there(std::format("{}/{}", data, enrollment::kFileName)))
    return {Code::kExists, "this host is in a cluster already: `steppe cluster token create` lets others join it"};
  STEPPE_TRY_VOID(check_writable(directory_));
  STEPPE_TRY_VOID(check_writable(data));

  for (const std::string& part :
       {data + "/server", data + "/client", config_.server.data_dir, config_.client.state_dir}) {
    if (part.empty() || io::list_path(part).value_or(std::vector<std::string>()).empty()) continue;
    return {Code::kExists, std::format("this host holds an agent's data in {}: keep it with `steppe cluster adopt`, or "
                                       "stop the agent and delete {}",
                                       part, part.starts_with(data) ? data : part)};
  }

  const auto cards = device::enumerate_with_routes().value_or(std::vector<device::Interface>());
  STEPPE_TRY(const std::string ip, config::listen_address(config_, &cards));
  STEPPE_TRY_VOID(network.listen({.ip = ip, .port = static_cast<uint16_t>(config_.ports.http)})
                      .wrap("the API's port is not free (stop the agent that runs here)"));
  return {};
}

std::string LocalAgent::settings_for(std::string_view role, std::string_view origin, const std::string& region) const {
  std::string out = "# Written by `steppe cluster`. It overrides the other files of this directory.\n";
  out += std::format("data_dir = {}\nregion = {}\n", hcl_text(config_.data_dir), hcl_text(region));
  if (!name_.empty()) out += std::format("name = {}\n", hcl_text(name_));
  if (only_local(config_.bind_addr)) out += "bind_addr = \"0.0.0.0\"\n";
  if (!advertise_.empty())
    out += std::format("\nadvertise {{\n  http = {0}\n  rpc  = {0}\n  serf = {0}\n}}\n", hcl_text(advertise_));

  out += "\n# Certificates from the cluster, ACLs and strict introductions.\ncluster {\n  enabled = true\n}\n";
  out += std::format("\nserver {{\n  enabled          = {}\n  bootstrap_expect = {}\n}}\n",
                     role == machine::kServerRole, origin == enrollment::kCreated ? 1 : 0);
  return out + "\nclient {\n  enabled = true\n}\n";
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
    STEPPE_CO_TRY_VOID(
        co_await run_script(context, "systemctl daemon-reload && systemctl enable --quiet --now steppe.service"));
    co_return "journalctl -u steppe";
  }

  const std::string script = R"(cd / && (umask 077; : >>"$3/agent.log") || exit
setsid "$1" agent -config "$2" </dev/null >>"$3/agent.log" 2>&1 &
echo $! >"$3/agent.pid")";
  STEPPE_CO_TRY_VOID(co_await run_script(context, script, {program, directory_, config_.data_dir}));
  context.ui().warn(
      std::format("The agent runs in the background, not as a service. After a reboot, run: {} agent -config {}",
                  context.program(), directory_));
  co_return config_.data_dir + "/agent.log";
}

Result<> LocalAgent::check_running() const {
  const Result<std::string> pid = io::read_path(config_.data_dir + "/agent.pid", Bytes::kib(1));
  if (is_service(directory_) || !pid.ok()) return {};

  const Result<std::string> status = io::read_path(std::format("/proc/{}/stat", trim(*pid)), Bytes::kib(4));
  if (status.ok() && !status->contains(") Z ")) return {};

  const std::string log = io::read_path(config_.data_dir + "/agent.log", Bytes::mib(1)).value_or("");
  return {Code::kIo, std::format("the agent is configured, but has exited: {}", split(trim(log), '\n').back())};
}

}  // namespace steppe::cli
