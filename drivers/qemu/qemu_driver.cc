#include "drivers/qemu/qemu_driver.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <format>

#include "drivers/api/config_block.h"
#include "init/base/text.h"
#include "init/sys/kernel/descriptor_io.h"
#include "init/sys/kernel/file_access.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::qemu {
namespace {

using drivers::Task;
using drivers::TaskConfig;
using Words = std::vector<std::string>;

constexpr const char* kUsualEmulator = "qemu-system-x86_64";
// QEMU's monitor reads NAME.in and writes NAME.out, two FIFOs in the task's local directory.
constexpr std::string_view kMonitor = ".qemu-monitor";
constexpr uint64_t kLeastGuestMib = 128;
constexpr Bytes kEmulatorMemory = Bytes::mib(256);  // beside the guest's

struct Config {
  std::string image, emulator, machine_type, drive_interface, accelerator;
  bool graceful_shutdown = false, guest_agent = false;
  Words args;
  std::map<std::string, std::string> port_map;
};

Result<Config> parse_config(const drivers::ConfigMap& map, const drivers::QemuOptions& options) {
  drivers::BlockReader read(map, "qemu");
  Config out;
  out.image = std::filesystem::path("/" + read.required_text("image_path")).lexically_normal();
  out.emulator = read.text("emulator", kUsualEmulator);
  if (!out.emulator.starts_with("qemu-system-")) out.emulator.insert(0, "qemu-system-");
  out.machine_type = read.text("machine_type", "pc");
  out.drive_interface =
      read.choice("drive_interface", {"ide", "scsi", "sd", "mtd", "floppy", "pflash", "virtio", "none"}, "ide");
  out.accelerator = read.choice("accelerator", {"tcg", "kvm"}, "tcg");
  out.graceful_shutdown = read.boolean("graceful_shutdown", false);
  out.guest_agent = read.boolean("guest_agent", false);
  out.args = read.text_list("args");
  out.port_map = read.pairs("port_map");
  const auto allowed = [](const Words& list, const std::string& word) {
    return list.empty() || std::ranges::contains(list, word);
  };
  if (out.emulator.contains('/')) read.reject("emulator", "must be a name, such as qemu-system-aarch64");
  if (!allowed(options.emulators_allowlist, out.emulator) &&
      !allowed(options.emulators_allowlist, out.emulator.substr(12)))
    read.reject("emulator", "is not in this node's emulators_allowlist");
  if (out.machine_type.contains(',')) read.reject("machine_type", "must be a name, such as q35");
  for (const std::string& word : out.args) {
    if (trim(word).starts_with('-') && !allowed(options.args_allowlist, word))
      read.reject("args", std::format("has {}, which is not in this node's args_allowlist", word));
  }
  for (const auto& [label, port] : out.port_map) {
    if (const uint64_t number = parse_uint(port).value_or(0); number == 0 || number > 65535)
      read.reject("port_map", std::format("gives \"{}\" the port \"{}\": expected 1 to 65535", label, port));
  }
  STEPPE_TRY_VOID(read.finish());
  return out;
}

// Within an option's value, QEMU reads two commas as one.
std::string option_text(std::string_view text) {
  std::string out;
  for (const char c : text) out.append(c == ',' ? 2 : 1, c);
  return out;
}

Result<Words> forwarded_ports(const Config& config, const TaskConfig& task) {
  if (config.port_map.empty()) return Words();
  std::string netdev = "user,id=user.0";
  for (const auto& [label, guest_port] : config.port_map) {
    std::string key = "NOMAD_PORT_" + label + "=";
    std::ranges::replace(key, '-', '_');
    const auto found = std::ranges::find_if(task.env, [&](const std::string& entry) { return entry.starts_with(key); });
    const Result<uint64_t> port = parse_uint(found == task.env.end() ? "" : found->substr(key.size()));
    if (!port.ok()) return {Code::kInvalid, std::format("driver qemu: port_map: the group has no port \"{}\"", label)};
    netdev += std::format(",hostfwd=tcp::{0}-:{1},hostfwd=udp::{0}-:{1}", *port, guest_port);
  }
  return Words{"-netdev", netdev, "-device", "virtio-net,netdev=user.0"};
}

Result<Words> command_line(const Config& config, const TaskConfig& task) {
  const uint64_t mib = task.resources.memory.count >> 20;
  if (mib < kLeastGuestMib)
    return {Code::kInvalid, std::format("driver qemu: a guest needs {} MiB of memory at least", kLeastGuestMib)};
  Words words{"-machine",  std::format("type={},accel={}", config.machine_type, config.accelerator),
              "-name",     option_text(config.image.substr(config.image.rfind('/') + 1)),
              "-m",        std::format("{}M", mib),
              "-drive",    std::format("file={},if={},id=image0", option_text(config.image), config.drive_interface),
              "-nographic"};
  const auto add = [&](const Words& more) { words.insert(words.end(), more.begin(), more.end()); };
  if (config.graceful_shutdown) add({"-monitor", std::format("pipe:/local/{}", kMonitor)});
  if (config.guest_agent) {
    add({"-chardev", "socket,path=/local/qa.sock,server=on,wait=off,id=qga0", "-device", "virtio-serial", "-device",
         "virtserialport,chardev=qga0,name=org.qemu.guest_agent.0"});
  }
  if (config.accelerator == "kvm") add({"-cpu", "host"});
  uint64_t cores = 0;
  for (const std::string_view range : split(task.resources.cores, ',')) {
    const std::vector<std::string_view> ends = split(range, '-');
    if (!range.empty()) cores += parse_uint(ends.back()).value_or(0) - parse_uint(ends.front()).value_or(0) + 1;
  }
  if (cores > 0 && !std::ranges::contains(config.args, "-smp")) add({"-smp", std::to_string(cores)});
  add(config.args);
  STEPPE_TRY(const Words ports, forwarded_ports(config, task));
  add(ports);
  return words;
}

Result<kernel::Beneath> tree_of(const kernel::Fd& directory, std::string name) {
  STEPPE_TRY(kernel::Fd copy, directory.duplicate());
  return kernel::Beneath(std::move(copy), std::move(name));
}

// The task's directory is its root, which is read-only, so an image there gets a mount of its own.
Result<> offer_own_file(const std::string& image, TaskConfig& task) {
  STEPPE_TRY(const kernel::Beneath tree, tree_of(task.task_dir, "the task's directory"));
  STEPPE_TRY(kernel::Fd file, tree.open_file(image.substr(1)));
  STEPPE_TRY_VOID(kernel::change_mode(tree, image.substr(1), 0666));

  task.mounts.push_back({std::move(file), image});
  return {};
}

// Lets the emulator write to the image. An artifact is root's; one in image_paths keeps the rights that it has.
Result<> offer_image(const std::string& image, const Words& image_paths, TaskConfig& task) {
  for (const auto& [top, directory] :
       {std::pair{std::string_view("/local/"), &task.local_dir}, {"/alloc/", &task.alloc_dir}}) {
    if (!image.starts_with(top)) continue;
    STEPPE_TRY(const kernel::Beneath tree, tree_of(*directory, std::string(top)));
    return kernel::change_mode(tree, image.substr(top.size()), 0666).wrap("driver qemu: image_path");
  }
  const auto holds_it = [&](const std::string& path) {
    return image.starts_with(path.ends_with('/') ? path : path + "/");
  };
  if (std::ranges::any_of(task.mounts, holds_it, &drivers::Mount::destination)) return {};
  const auto allowed = std::ranges::find_if(image_paths, holds_it);
  if (allowed == image_paths.end() && offer_own_file(image, task).ok()) return {};
  if (allowed == image_paths.end()) {
    return {Code::kDenied, std::format("driver qemu: image_path {} is not in local/, alloc/, a volume_mount, or the "
                                       "image_paths of this node's plugin \"qemu\"",
                                       image)};
  }
  STEPPE_TRY(kernel::Fd directory, kernel::open_host(*allowed, O_PATH | O_DIRECTORY));
  task.mounts.push_back({std::move(directory), *allowed});
  return {};
}

Result<> make_monitor(const TaskConfig& task, bool wanted) {
  STEPPE_TRY(const kernel::Beneath local, tree_of(task.local_dir, "local"));
  for (const char* end : {".in", ".out"}) {
    const std::string name = std::format("{}{}", kMonitor, end);
    STEPPE_TRY_VOID(local.remove_tree(name));
    if (!wanted) continue;
    if (::mkfifoat(local.fd(), name.c_str(), 0600) != 0) return Error::from_errno(errno, "make QEMU's monitor");
    STEPPE_TRY(const kernel::Fd fifo, local.open(name, O_RDWR | O_NONBLOCK));
    STEPPE_TRY(const kernel::FileInfo info, kernel::stat_fd(fifo, name));
    if (info.type != kernel::FileType::kFifo || ::fchmod(fifo.get(), 0666) != 0)
      return {Code::kIo, "make QEMU's monitor: something else took its place"};
  }
  return {};
}

// Presses the guest's power button, if it was started with a monitor. By the task's own root, which any agent finds.
Result<> power_down(int pid) {
  STEPPE_TRY(kernel::Fd root, kernel::open_host(std::format("/proc/{}/root", pid), O_PATH | O_DIRECTORY));
  const kernel::Beneath tree(std::move(root), "the task");
  STEPPE_TRY(const kernel::Fd monitor, tree.open(std::format("local/{}.in", kMonitor), O_WRONLY | O_NONBLOCK));
  STEPPE_TRY(const kernel::FileInfo info, kernel::stat_fd(monitor, "the monitor"));
  if (info.type != kernel::FileType::kFifo) return {Code::kInvalid, "the monitor is no FIFO"};
  STEPPE_TRY_VOID(kernel::write_now(monitor.get(), as_bytes("system_powerdown\n")));
  return {};
}

class Guest final : public Task {
 public:
  explicit Guest(std::unique_ptr<Task> emulator) : emulator_(std::move(emulator)) {}

  // SIGCONT does nothing to it: the executor only keeps the deadline.
  Result<> stop(int signal, Duration grace) override {
    const bool asked = !emulator_->reap().ok() && power_down(handle().task_pid).ok();
    return emulator_->stop(asked ? SIGCONT : signal, grace);
  }
  const drivers::TaskHandle& handle() const override { return emulator_->handle(); }
  const Words& warnings() const override { return emulator_->warnings(); }
  std::string host_notice() const override { return emulator_->host_notice(); }
  int wait_fd() const override { return emulator_->wait_fd(); }
  Result<drivers::ExitResult> reap() override { return emulator_->reap(); }
  Result<> kill() override { return emulator_->kill(); }
  Result<> signal(int number) override { return emulator_->signal(number); }
  Result<> pause(MonoTime until) override { return emulator_->pause(until); }
  Result<> resume() override { return emulator_->resume(); }
  Result<> extend_lease(MonoTime end) override { return emulator_->extend_lease(end); }
  Result<> write_logs(MonoTime until) override { return emulator_->write_logs(until); }
  Result<drivers::TaskStats> stats() override { return emulator_->stats(); }
  Result<std::unique_ptr<drivers::ExecSession>> exec(drivers::ExecRequest request) override {
    return emulator_->exec(std::move(request));
  }
  Result<> destroy() override { return emulator_->destroy(); }

 private:
  std::unique_ptr<Task> emulator_;
};

Result<std::unique_ptr<Task>> as_guest(Result<std::unique_ptr<Task>> emulator) {
  if (!emulator.ok()) return emulator;
  return std::unique_ptr<Task>(std::make_unique<Guest>(*std::move(emulator)));
}

class QemuDriver final : public launcher::LauncherDriver {
 public:
  QemuDriver(launcher::Isolation isolation, drivers::QemuOptions options, std::string search_path)
      : LauncherDriver("qemu", std::move(isolation)),
        options_(std::move(options)),
        search_path_(std::move(search_path)) {}

  // The first line is "QEMU emulator version 10.0.2 (...)".
  drivers::Fingerprint fingerprint() override {
    Words emulators;
    for (const char* name : {"x86_64", "aarch64", "i386", "arm", "riscv64", "ppc64", "s390x"}) {
      if (find_program(std::format("qemu-system-{}", name), search_path_).ok()) emulators.emplace_back(name);
    }
    const std::string first = emulators.empty() ? kUsualEmulator : "qemu-system-" + emulators.front();
    const Result<launcher::HostProgram> qemu = probe_program(first, search_path_, "--version");
    drivers::Fingerprint out = fingerprint_of(qemu);
    if (out.health != drivers::Health::kHealthy) return out;
    const std::string rest(trim(std::string_view(qemu->version_text).substr(qemu->version_text.find("version") + 7)));
    out.attributes["driver.qemu.version"] = rest.substr(0, rest.find_first_not_of("0123456789."));
    out.attributes["driver.qemu.emulators"] = join(emulators, ",");
    return out;
  }

  Result<> validate(const drivers::ConfigMap& config) const override {
    STEPPE_TRY_VOID(parse_config(config, options_));
    return {};
  }

  Result<std::unique_ptr<Task>> start(TaskConfig task) override {
    STEPPE_TRY(const Config config, parse_config(task.config, options_));
    STEPPE_TRY(const std::string emulator, find_program(config.emulator, search_path_));
    STEPPE_TRY(const Words arguments, command_line(config, task));
    STEPPE_TRY_VOID(offer_image(config.image, options_.image_paths, task));
    STEPPE_TRY_VOID(make_monitor(task, config.graceful_shutdown));
    if (config.accelerator == "kvm") task.devices.push_back({"/dev/kvm", "/dev/kvm"});
    drivers::Resources& resources = task.resources;
    resources.memory_max = std::max(resources.memory_max, Bytes(resources.memory.count + kEmulatorMemory.count));
    task.config.clear();
    return as_guest(launch(std::move(task), emulator, arguments));
  }

  Result<std::unique_ptr<Task>> recover(const drivers::TaskHandle& handle) override {
    return as_guest(LauncherDriver::recover(handle));
  }
  Result<std::unique_ptr<Task>> recover_attempt(std::string_view id) override {
    return as_guest(LauncherDriver::recover_attempt(id));
  }

 private:
  const drivers::QemuOptions options_;
  const std::string search_path_;
};

}  // namespace

std::unique_ptr<drivers::Driver> make_driver(launcher::Isolation isolation, drivers::QemuOptions options,
                                             std::string search_path) {
  return std::make_unique<QemuDriver>(std::move(isolation), std::move(options), std::move(search_path));
}

}  // namespace steppe::qemu
