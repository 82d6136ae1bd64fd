#include "drivers/launcher/launcher_driver.h"

#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <format>

#include "drivers/isolate/task_root.h"
#include "init/base/text.h"
#include "init/sys/kernel/descriptor_io.h"

namespace steppe::launcher {
namespace {

constexpr int kProbeLimitMs = 90'000;  // a JVM's first start on a slow board unpacks 100 MiB
constexpr size_t kLongestVersionText = 4096;

Result<std::string> find_here(std::string_view name, std::string_view search_path) {
  for (const std::string_view directory : split(search_path, ':')) {
    std::error_code failed;
    const std::filesystem::path path = std::filesystem::canonical(std::format("{}/{}", directory, name), failed);
    if (directory.starts_with('/') && !failed && ::access(path.c_str(), X_OK) == 0) return path.string();
  }
  return {Code::kNotFound, std::format("no {} is on the agent's PATH", name)};
}

Result<HostProgram> probe_here(std::string_view name, std::string_view search_path, const std::string& version_flag) {
  HostProgram program;
  STEPPE_TRY(program.path, find_here(name, search_path));
  STEPPE_TRY(kernel::Pipe output, kernel::make_pipe());
  posix_spawn_file_actions_t actions;
  posix_spawn_file_actions_init(&actions);
  for (const int number : {1, 2}) posix_spawn_file_actions_adddup2(&actions, output.write.get(), number);
  std::string flag = version_flag;
  const std::array<char*, 3> argv{program.path.data(), flag.data(), nullptr};
  pid_t pid = 0;
  const int refused = ::posix_spawn(&pid, argv[0], &actions, nullptr, argv.data(), &argv[2]);
  posix_spawn_file_actions_destroy(&actions);
  if (refused != 0) return Error::from_errno(refused, "run " + program.path);
  output.write.reset();
  std::array<std::byte, kLongestVersionText> buffer;
  pollfd readable{.fd = output.read.get(), .events = POLLIN};
  while (program.version_text.size() < kLongestVersionText && ::poll(&readable, 1, kProbeLimitMs) == 1) {
    const size_t count = kernel::read_now(output.read.get(), buffer).value_or(0);
    if (count == 0) break;
    program.version_text += to_utf8(as_text({buffer.data(), count}));
  }
  ::kill(pid, SIGKILL);
  ::waitpid(pid, nullptr, 0);
  if (program.version_text.contains("version")) return program;
  return {Code::kUnavailable,
          std::format("`{} {}` names no version within {} s", program.path, version_flag, kProbeLimitMs / 1000)};
}

// Runs `look` where tasks will find the program `name`.
template <class Look>
auto among_programs(const Isolation& isolation, std::string_view driver, std::string_view name, Look look)
    -> decltype(look()) {
  if (!isolation.programs) return look();

  decltype(look()) found =
      Error(Code::kNotFound, std::format("this machine has no {}: its image needs the extension \"{}\"", name, driver));
  const auto has_it = [&](const std::string& layer) {
    std::error_code ignored;
    return std::filesystem::exists(std::filesystem::symlink_status(std::format("{}/usr/bin/{}", layer, name), ignored));
  };
  if (std::ranges::any_of(kernel::program_layers(isolation.programs->extensions), has_it))
    STEPPE_TRY_VOID(kernel::in_program_view(*isolation.programs, [&] { found = look(); }));
  return found;
}

}  // namespace

Result<std::string> LauncherDriver::find_program(std::string_view name, std::string_view search_path) const {
  return among_programs(isolation_, name_, name, [&] { return find_here(name, search_path); });
}

Result<HostProgram> LauncherDriver::probe_program(std::string_view name, std::string_view search_path,
                                                  const std::string& version_flag) const {
  return among_programs(isolation_, name_, name, [&] { return probe_here(name, search_path, version_flag); });
}

drivers::Capabilities LauncherDriver::capabilities() const {
  return {.isolation = drivers::Isolation::kChroot,
          .mounts = true,
          .devices = true,
          .network_namespace = true,
          .enforces_resources = isolation_.host->limits_missing().empty()};
}

drivers::Fingerprint LauncherDriver::fingerprint_of(const Result<HostProgram>& program) const {
  if (!program.ok()) return {.description = program.error().message()};
  if (::geteuid() != 0) return {.description = "needs root"};
  if (!isolation_.options.task_root.empty() && !isolation_.programs)
    return {.description = "tasks have a task_root, without the host's programs"};
  return {drivers::Health::kHealthy, "Healthy", {{"driver." + name_, "1"}}};
}

Result<std::unique_ptr<drivers::Task>> LauncherDriver::launch(drivers::TaskConfig config, const std::string& program,
                                                              const std::vector<std::string>& arguments) {
  config.config["command"] = program;
  config.config["args"] = drivers::ConfigList(arguments.begin(), arguments.end());
  Isolation options = isolation_;
  if (options.chroot_env.empty()) options.chroot_env = isolate::default_chroot_env();
  const auto holds_it = [&](const auto& entry) {
    return entry.first == entry.second && program.starts_with(entry.first + "/");
  };
  std::string prefix;
  if (!options.programs && std::ranges::none_of(options.chroot_env, holds_it)) {
    const std::filesystem::path directory = std::filesystem::path(program).parent_path();
    prefix = directory.filename() == "bin" && directory != "/bin" ? directory.parent_path() : directory;
    options.chroot_env[prefix] = prefix;
  }
  drivers::Driver* driver = nullptr;
  {
    const std::lock_guard lock(mutex_);
    std::unique_ptr<drivers::Driver>& made = by_prefix_[prefix];
    if (!made) made = options.make_exec(name_, options);
    driver = made.get();
  }
  return driver->start(std::move(config));
}

Result<std::unique_ptr<drivers::Task>> LauncherDriver::recover(const drivers::TaskHandle& handle) {
  return executor::recover(isolation_.host, name(), handle);
}

Result<std::unique_ptr<drivers::Task>> LauncherDriver::recover_attempt(std::string_view id) {
  return executor::recover_attempt(isolation_.host, name(), id);
}

Result<std::vector<std::string>> LauncherDriver::attempts() { return executor::attempts(*isolation_.host); }

}  // namespace steppe::launcher
