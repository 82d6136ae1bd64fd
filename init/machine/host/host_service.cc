#include "init/machine/host/host_service.h"

#include <sys/inotify.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <format>

#include "init/base/or_default.h"
#include "init/base/text.h"
#include "init/boot/coldplug.h"
#include "init/boot/module_roots.h"
#include "init/io/path_file.h"
#include "init/machine/hardware/boot_arguments.h"
#include "init/machine/hardware/zram_swap.h"
#include "init/machine/host/device_nodes.h"
#include "init/machine/host/system_files.h"
#include "init/machine/host/trim.h"
#include "init/machine/network/program_output.h"
#include "init/sys/kernel/descriptor_io.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::host {
namespace {

using namespace std::chrono_literals;

constexpr Duration kEventsSettle = 50ms;
constexpr Duration kMemberPatience = 30s;  // for the missing disks of an array
constexpr Duration kGuestAgentPause = 10s;
constexpr Duration kFirstTrim = 5min, kTrimPeriod = 24h;

// Neither commands nor files: the hypervisor gets no way around the machine's API.
constexpr const char* kGuestAgentCalls =
    "--allow-rpcs=guest-sync,guest-sync-delimited,guest-ping,guest-info,guest-shutdown,guest-get-host-name,"
    "guest-get-osinfo,guest-get-fsinfo,guest-get-time,guest-get-vcpus,guest-network-get-interfaces,guest-fstrim,"
    "guest-fsfreeze-freeze,guest-fsfreeze-thaw,guest-fsfreeze-status";

bool is_there(const std::string& path) { return ::access(path.c_str(), F_OK) == 0; }

void make_nodes_of(const kernel::Beneath& dev, const std::string& modules) {
  const Result<std::string> index =
      kernel::read_host_file(modules + "/modules.index", Bytes(boot::ModuleIndex::kMaxBytes));
  if (index.ok()) make_static_nodes(dev, static_nodes(*index));
}

}  // namespace

HostService::HostService(io::Loop& loop, io::Processes& processes, const kernel::Beneath& run, kernel::Beneath dev,
                         log::Logger logger)
    : loop_(loop),
      processes_(processes),
      run_(run),
      dev_(std::move(dev)),
      logger_(std::move(logger)),
      scope_(loop),
      devices_changed_(loop),
      disks_changed_(loop),
      members_changed_(loop),
      ports_changed_(loop),
      inotify_(::inotify_init1(IN_CLOEXEC | IN_NONBLOCK)) {
  // The task root's /etc leads to these, also where it is laid over the host.
  (void)!::symlink("steppe/network/resolv.conf.d", "/run/resolv.conf.d");
  (void)!::symlink("steppe/trust", "/run/trust");

  (void)dev_.symlink("/proc/self/fd", "fd");
  int number = 0;
  for (const char* name : {"stdin", "stdout", "stderr"})
    (void)dev_.symlink(std::format("/proc/self/fd/{}", number++), name);
  make_nodes_of(dev_, boot::image_modules());
}

void HostService::configure(machine::KernelSettings settings) {
  settings_ = std::move(settings);
  if (const Result<> kept = keep_module_parameters(run_, settings_); !kept.ok())
    logger_.error("the modules' parameters are not written", {{"error", kept.error()}});

  (void)sysctls_.apply(settings_.sysctl);  // tune_kernel() reports
  requested_modules_.clear();
  devices_changed_.set();
}

void HostService::configure(machine::HardwareSettings hardware, machine::BootSettings boot) {
  hardware_ = std::move(hardware);
  boot_ = std::move(boot);
  findings_.reset();
  devices_changed_.set();
}

io::Task<bool> HostService::wait_for(io::Event& event) {
  (void)co_await event.wait({.stop = scope_.token()});
  (void)co_await io::sleep_for(loop_, kEventsSettle, scope_.token());
  event.reset();
  co_return !scope_.token().stop_requested();
}

// An event only says where to look again, so a forged one does no harm.
io::Task<void> HostService::read_uevents() {
  const kernel::Fd socket = or_default(boot::open_uevents());
  std::array<std::byte, 8192> message;
  while (socket &&
         (co_await io::wait_ready(loop_, socket.get(), io::Readiness::kReadable, {.stop = scope_.token()})).ok()) {
    const Result<size_t> size = kernel::read_now(socket.get(), message);
    const std::vector<std::string_view> fields = split(as_text({message.data(), size.value_or(0)}), '\0');
    const auto node =
        std::ranges::find_if(fields, [](std::string_view field) { return field.starts_with("DEVNAME="); });
    const bool block = node != fields.end() && std::ranges::contains(fields, "SUBSYSTEM=block");

    if (!size.ok() || node != fields.end() || !problems_.empty() || std::ranges::contains(fields, "SUBSYSTEM=i2c"))
      devices_changed_.set();
    // A network card or a processor has no node. Tasks' links are virtual.
    if (std::ranges::contains(fields, "ACTION=add") && !fields[0].contains("/virtual/")) devices_changed_.set();
    if (!size.ok() || block) disks_changed_.set();
    if (!block) continue;

    const std::string name(node->substr(node->find('=') + 1));
    written_disks_.insert(name);
    if (std::ranges::contains(fields, "ACTION=add") && !fields[0].contains("/virtual/")) members_changed_.set();
  }
}

// Formatting a disk causes no uevent. Extensions that come after the start replace extensions.state.
io::Task<void> HostService::read_file_events() {
  (void)::inotify_add_watch(inotify_.get(), "/run/steppe", IN_MOVED_TO);
  std::array<std::byte, 4096> buffer;
  while ((co_await io::wait_ready(loop_, inotify_.get(), io::Readiness::kReadable, {.stop = scope_.token()})).ok()) {
    std::string_view rest = as_text({buffer.data(), kernel::read_now(inotify_.get(), buffer).value_or(0)});
    if (rest.contains("extensions.state")) {
      devices_changed_.set();
      members_changed_.set();
    }

    while (rest.size() >= sizeof(inotify_event)) {
      const auto watch = static_cast<int>(load_le<uint32_t>(rest.data() + offsetof(inotify_event, wd)));
      rest.remove_prefix(sizeof(inotify_event) + load_le<uint32_t>(rest.data() + offsetof(inotify_event, len)));
      if (!watched_disks_.contains(watch)) continue;

      written_disks_.insert(watched_disks_[watch]);
      disks_changed_.set();
    }
  }
}

void HostService::take_new_modules() {
  for (const std::string& name : boot::new_module_roots(boot::kExtensionModules, module_roots_)) {
    make_nodes_of(dev_, std::format("{}/{}", boot::kExtensionModules, name));
    requested_modules_.clear();
  }
}

// False: there is no such module.
io::Task<bool> HostService::load_module(std::string name) {
  if (is_there("/sys/module/" + name)) co_return true;
  if (requested_modules_.contains(name)) co_return requested_modules_[name];

  std::vector<std::string> words{"-q", "--", name};
  const auto ended =
      co_await network::output_of(loop_, processes_, "/proc/1/exe", std::move(words), {.stop = scope_.token()});
  requested_modules_[name] = ended.ok() && ended->status.ok();
  co_return requested_modules_[name];
}

io::Task<std::vector<std::string>> HostService::tune_hardware() {
  const machine::HardwareSettings wanted = hardware_;
  if (wanted.zram) (void)co_await load_module("zram");

  hardware::Findings findings;
  auto work = [this, &wanted, &findings, boot = boot_] {
    findings = sysfs_.apply(wanted.sysfs);
    std::ranges::move(cards_.apply(wanted.cards), std::back_inserter(findings));
    std::ranges::move(hardware::apply_zram("/", wanted.zram), std::back_inserter(findings));
    return boot.empty() ? std::vector<std::string>() : hardware::BootArguments("/").problems(boot);
  };
  std::vector<std::string> problems = co_await io::run_blocking(loop_, work);

  for (const hardware::Finding& finding : findings) problems.push_back(finding.text);
  if (wanted == hardware_) findings_ = std::move(findings);
  co_return problems;
}

io::Task<void> HostService::tune_kernel() {
  std::vector<std::string> problems;
  const auto modules = settings_.modules;
  for (const auto& [name, parameters] : modules) {
    if (!co_await load_module(name))
      problems.push_back(std::format("module {}: neither the image nor an extension has it", name));
    else if (!is_there("/sys/module/" + name))
      problems.push_back(std::format("module {}: it does not load; `machine dmesg` says why", name));
    else std::ranges::move(set_module_parameters("/", name, parameters), std::back_inserter(problems));
  }
  std::ranges::move(sysctls_.apply(settings_.sysctl), std::back_inserter(problems));
  std::vector<std::string> of_hardware = co_await tune_hardware();
  std::ranges::move(of_hardware, std::back_inserter(problems));

  for (const std::string& problem : problems) {
    if (!std::ranges::contains(problems_, problem)) logger_.error("configuration", {{"fault", problem}});
  }
  problems_ = std::move(problems);
  (void)run_.write("kernel-problems", as_bytes(join(problems_, "\n")), 0600);
}

io::Task<void> HostService::keep_devices() {
  do {
    take_new_modules();
    set_node_access(dev_);
    sync_links(dev_, "serial", serial_links("/"));
    sync_links(dev_, "virtio-ports", virtio_port_links("/"));
    ports_changed_.set();

    if (run_.stat("extensions/java/tasks").ok() && run_.make_directories("trust/java", 0755).ok()) {
      const std::string bundle = run_.read("trust/ca-certificates.crt", Bytes::mib(8)).value_or("");
      (void)run_.write("trust/java/cacerts", as_bytes(java_trust_store(bundle)), 0644);
    }

    co_await tune_kernel();
    // The kernel asks for none of these by itself, and a container cannot.
    for (const char* name : {"ip_tables", "ip6_tables"}) (void)co_await load_module(name);
    if (!or_default(io::list_path("/sys/bus/i2c/devices")).empty()) (void)co_await load_module("i2c_dev");
  } while (co_await wait_for(devices_changed_));
}

io::Task<void> HostService::keep_disk_links() {
  DiskLinks disks("/");
  do {
    for (const std::string& name : std::exchange(written_disks_, {})) disks.forget(name);
    const DeviceLinks links = co_await io::run_blocking(loop_, [&disks] { return disks.look(); });
    sync_links(dev_, "disk", links);

    watched_disks_.clear();
    for (const std::string& name : disks.names())
      watched_disks_[::inotify_add_watch(inotify_.get(), ("/dev/" + name).c_str(), IN_CLOSE_WRITE)] = name;
  } while (co_await wait_for(disks_changed_));
}

// A program of an extension, to its end.
io::Task<void> HostService::run_program(std::vector<std::string> words) {
  const std::string name = words.front();
  words.insert(words.begin(), "run");
  const auto ended =
      co_await network::output_of(loop_, processes_, "/proc/self/exe", std::move(words), {.stop = scope_.token()});
  if (ended.ok() && !ended->text.empty()) logger_.info(name, {{"said", trim(ended->text)}});
}

io::Task<void> HostService::keep_arrays() {
  const std::vector<std::string> whole{"mdadm", "--assemble", "--scan", "--no-degraded"};
  const std::vector<std::string> degraded{"mdadm", "--incremental", "--run", "--scan"};
  do {
    if (!run_.stat("extensions/raid/tasks").ok()) continue;
    (void)co_await load_module("md_mod");
    co_await run_program(whole);

    const Result<> another = co_await members_changed_.wait(io::Deadline::in(loop_, kMemberPatience, scope_.token()));
    if (!another.ok() && another.error().code() == Code::kTimeout) co_await run_program(degraded);
  } while (co_await wait_for(members_changed_));
}

io::Task<void> HostService::keep_guest_agent() {
  const std::vector<std::string> words{"qemu-ga", "--statedir=/run", kGuestAgentCalls};
  while (co_await wait_for(ports_changed_)) {
    if (!run_.stat("extensions/guest-agent/tasks").ok() || !is_there("/dev/virtio-ports/org.qemu.guest_agent.0"))
      continue;

    co_await run_program(words);
    (void)co_await io::sleep_for(loop_, kGuestAgentPause, scope_.token());
    ports_changed_.set();
  }
}

io::Task<void> HostService::keep_trimmed() {
  for (Duration pause = kFirstTrim; (co_await io::sleep_for(loop_, pause, scope_.token())).ok(); pause = kTrimPeriod) {
    const Bytes trimmed = co_await io::run_blocking(loop_, [pause] { return trim_file_systems(pause == kTrimPeriod); });
    logger_.info("free blocks were trimmed", {{"mib", trimmed.count >> 20}});
  }
}

io::Task<void> HostService::run(std::stop_token stop) {
  const std::stop_callback forward(std::move(stop), [this] { scope_.request_stop(); });
  scope_.spawn(read_uevents());
  scope_.spawn(read_file_events());
  scope_.spawn(keep_devices());
  scope_.spawn(keep_disk_links());
  scope_.spawn(keep_arrays());
  scope_.spawn(keep_guest_agent());
  scope_.spawn(keep_trimmed());
  co_await scope_.join();
}

}  // namespace steppe::host
