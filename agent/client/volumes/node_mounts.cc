#include "agent/client/volumes/node_mounts.h"

#include <fcntl.h>
#include <sys/mount.h>

#include <algorithm>
#include <filesystem>
#include <format>
#include <list>

#include "agent/client/volumes/host_tools.h"
#include "init/base/text.h"
#include "init/io/posix_net.h"
#include "init/io/resolve.h"
#include "init/machine/storage/content.h"
#include "init/machine/storage/device_reader.h"
#include "init/sys/device/disks.h"
#include "init/sys/kernel/file_system.h"
#include "init/sys/kernel/host_file.h"
#include "init/sys/kernel/host_path.h"
#include "init/sys/kernel/mount_syntax/options.h"

namespace steppe::client {
namespace {

constexpr Duration kMountPeriod = std::chrono::seconds(5), kShareConnectLimit = std::chrono::seconds(5);
constexpr Duration kMountLimit = std::chrono::minutes(1);
constexpr uint16_t kNfsPort = 2049, kSmbPort = 445;

Result<std::string> ask_device(const std::string& path, Result<std::string> (*question)(machine::BlockReader&)) {
  STEPPE_TRY(storage::DeviceReader reader, storage::DeviceReader::open(path));
  return question(reader);
}

// Changes when the device is written to or replaced. Reading it does not wake the disk.
std::string write_mark(const std::string& path) {
  constexpr size_t kSectorsWritten = 6;  // Documentation/block/stat.rst
  const std::string directory = "/sys/class/block" + path.substr(path.rfind('/'));
  const std::string statistics = kernel::read_host_file(directory + "/stat").value_or("");
  std::vector<std::string_view> counts = split(statistics, ' ');
  std::erase(counts, "");
  counts.resize(kSectorsWritten + 1);
  return kernel::read_host_file(directory + "/uevent").value_or("").append(counts.back());
}

std::string label_of_device(const std::string& path, NodeMounts::Labels& known) {
  const std::string mark = write_mark(path);
  if (known.contains(path) && known[path].first == mark) return known[path].second;

  const Result<std::string> label = ask_device(path, storage::label_of);
  if (label.ok()) known[path] = {mark, *label};
  return label.value_or("");
}

Result<std::string> find_device(const MountSettings& wanted, NodeMounts::Labels& labels) {
  STEPPE_TRY(const std::vector<device::Disk> disks, device::enumerate_disks());
  std::vector<std::string> found, all = device::enumerate_arrays();
  for (const device::Disk& disk : disks) {
    if (std::ranges::contains(disk.links, wanted.device)) return disk.path;
    if (!wanted.serial.empty() && disk.serial == wanted.serial) found.push_back(disk.path);
    all.push_back(disk.path);
    for (const device::DiskPartition& partition : disk.partitions) all.push_back(partition.path);
  }
  if (!wanted.device.empty()) return wanted.device;

  const auto has_label = [&](const std::string& path) { return label_of_device(path, labels) == wanted.label; };
  if (wanted.serial.empty()) std::ranges::copy_if(all, std::back_inserter(found), has_label);
  if (found.size() == 1) return found.front();

  const std::string what = wanted.serial.empty() ? "label " + wanted.label : "serial " + wanted.serial;
  if (found.empty()) return {Code::kNotFound, "no disk has the " + what};
  return {Code::kExists, std::format("several disks have the {}: {}", what, join(found, ", "))};
}

// mount(8)'s words for flags become flags; the others are the file system's.
kernel::MountRequest mount_request(const MountSettings& wanted, std::string target) {
  constexpr unsigned long kChangeable = MS_RDONLY | MS_NOEXEC | MS_NOATIME | MS_NODIRATIME | MS_RELATIME |
                                        MS_STRICTATIME | MS_LAZYTIME | MS_SYNCHRONOUS | MS_DIRSYNC | MS_NOSYMFOLLOW;
  kernel::MountRequest request{.target = std::move(target), .flags = MS_NOSUID | MS_NODEV};
  for (const std::string& option : wanted.options) {
    if (option == "bg" || option == "fg") continue;  // mount.nfs(8) reads these

    const kernel::SortedMountOptions sorted = kernel::sort_mount_options(option, request.flags, kChangeable);
    if (sorted.rest.empty()) request.flags = sorted.flags;
    else request.data += (request.data.empty() ? "" : ",") + option;
  }

  if (wanted.read_only) request.flags |= MS_RDONLY;
  return request;
}

// The Pi 5's kernel has "ntfs" in place of "ntfs3". On a host, that name may be the old driver, which only reads.
Result<> mount_with_driver(const kernel::MountRequest& request, bool on_machine) {
  if (request.type != "ntfs") return kernel::mount_device(request);

  kernel::MountRequest usual = request;
  usual.type = "ntfs3";
  Result<> mounted = kernel::mount_device(usual);
  if (mounted.ok() || mounted.error().code() != Code::kUnsupported || !on_machine) return mounted;
  return kernel::mount_device(request);
}

std::optional<std::string_view> option_value(const MountSettings& wanted, std::string_view prefix) {
  for (const std::string_view option : wanted.options) {
    if (option.starts_with(prefix)) return option.substr(prefix.size());
  }
  return std::nullopt;
}

std::string source_of_mount(const MountSettings& wanted) {
  for (const std::string* text : {&wanted.nfs, &wanted.smb, &wanted.device, &wanted.serial}) {
    if (!text->empty()) return *text;
  }
  return wanted.label;
}

Result<kernel::Fd> open_if_mounted(const std::string& path) {
  STEPPE_TRY(kernel::Fd opened, kernel::open_host(path, O_PATH));
  if (is_mount_point(opened)) return opened;
  return {Code::kUnavailable, "nothing is mounted at " + path};
}

}  // namespace

NodeMounts::NodeMounts(NodeLink& node) : node_(node) {
  for (const auto& [name, wanted] : node.settings.mounts) {
    faults_[name] = "it is not mounted yet";
    guards_.try_emplace(name, node.loop);
    labels_[name] = std::make_shared<Labels>();
  }
}

template <class F>
auto NodeMounts::guarded(const std::string& name, F work, std::stop_token stop) -> io::Task<std::invoke_result_t<F&>> {
  io::HangGuard& guard = guards_.at(name);
  auto result = co_await guard.run(std::move(work), io::Deadline::in(node_.loop, kMountLimit, std::move(stop)));
  if (!result.ok() && guard.stuck()) co_return Error(Code::kTimeout, "its disk or file server does not answer");
  co_return result;
}

std::string NodeMounts::mount_point(const std::string& name) const {
  const std::string& path = node_.settings.mounts.at(name).path;
  return path.empty() ? node_.settings.volumes_dir + "/mounts/" + name : node_.settings.host_path_root + path;
}

io::Task<Result<>> NodeMounts::mount_disk(const std::string& name, std::stop_token stop) {
  const MountSettings& wanted = node_.settings.mounts.at(name);
  auto look = [wanted, target = mount_point(name), labels = labels_.at(name)]() -> Result<kernel::MountRequest> {
    kernel::MountRequest found = mount_request(wanted, target);
    STEPPE_TRY(found.source, find_device(wanted, *labels));
    STEPPE_TRY(found.type, ask_device(found.source, storage::content_of));
    return found;
  };
  STEPPE_CO_TRY(kernel::MountRequest request, co_await guarded(name, std::move(look), stop));

  if (request.type.empty()) {
    if (!wanted.format)
      co_return Error(Code::kNotFound, request.source + " is blank: format = true makes a file system on it");
    node_.logger.info("formatting a blank disk", {{"device", request.source}});
    std::vector<std::string> options;
    if (!wanted.label.empty()) options = {"-L", wanted.label};
    STEPPE_CO_TRY_VOID(co_await make_ext4(node_.loop, request.source, std::move(options), stop));
    request.type = "ext4";
  }
  if (!std::ranges::contains(split("ext4 xfs btrfs vfat exfat ntfs", ' '), request.type)) {
    co_return Error(Code::kUnsupported,
                    std::format("{} holds {}, which is neither mounted nor formatted. Of a disk with "
                                "partitions, name one by label or device",
                                request.source, request.type));
  }

  const std::string content = request.type;
  const bool on_machine = !node_.settings.host_path_root.empty();
  auto mount_it = [request, on_machine] { return mount_with_driver(request, on_machine); };
  Result<> mounted = co_await guarded(name, std::move(mount_it), stop);
  if (mounted.ok()) node_.logger.info("using a disk", {{"device", request.source}, {"holds", content}});
  else mounted = mounted.error().wrap(std::format("{} holds {}, which stays as it is", request.source, content));
  if (mounted.ok() || mounted.error().code() != Code::kUnsupported || !on_machine) co_return mounted;
  co_return Error(Code::kUnsupported,
                  std::format("{}: build the image with -var {}", mounted.error().message(),
                              request.type == "xfs" || request.type == "btrfs" ? "drivers=full" : "filesystems=true"));
}

io::Task<Result<>> NodeMounts::mount_share(const std::string& name, std::stop_token stop) {
  const MountSettings& wanted = node_.settings.mounts.at(name);
  const bool nfs = !wanted.nfs.empty();
  kernel::MountRequest request = mount_request(wanted, mount_point(name));
  request.source = source_of_mount(wanted);
  request.type = nfs ? "nfs4" : "cifs";
  if (nfs && (option_value(wanted, "vers=3") || option_value(wanted, "nfsvers=3"))) {
    request.type = "nfs";
    // Locks of version 3 need rpc.statd, which a machine does not have.
    if (!std::ranges::contains(wanted.options, "lock")) request.data += ",nolock";
  }
  std::string host =
      nfs ? wanted.nfs.substr(0, wanted.nfs.find(":/")) : wanted.smb.substr(2, wanted.smb.find('/', 2) - 2);
  std::erase_if(host, [](char c) { return c == '[' || c == ']'; });
  const auto port =
      static_cast<uint16_t>(parse_uint(option_value(wanted, "port=").value_or("")).value_or(nfs ? kNfsPort : kSmbPort));
  // The kernel resolves no names, and waits minutes for a server that is away.
  STEPPE_CO_TRY(const auto addresses,
                co_await resolver::resolve(node_.loop, host, port, {.stop = stop}, {node_.settings.catalog}));
  const std::unique_ptr<io::Network> network = io::make_posix_network(node_.loop);
  STEPPE_CO_TRY(auto probe, co_await io::connect_any(node_.loop, *network, addresses,
                                                     io::Deadline::in(node_.loop, kShareConnectLimit, stop)));
  request.data += std::format("{}addr={}", request.data.empty() ? "" : ",", probe->peer().ip);
  probe.reset();
  if (!nfs) {
    request.data += wanted.username.empty() ? ",guest" : ",username=" + wanted.username + ",password=";
    for (const char c : wanted.password.reveal()) request.data.append(c == ',' ? 2 : 1, c);  // as fs/smb reads a comma
  }
  std::vector<std::string> versions{""};
  if (nfs && !option_value(wanted, "vers=") && !option_value(wanted, "nfsvers="))
    versions = {",vers=4.2", ",vers=4.1", ",vers=4.0"};

  auto try_versions = [request, versions] {
    Result<> mounted;
    for (const std::string& version : versions) {
      kernel::MountRequest one = request;
      one.data += version;
      mounted = kernel::mount_device(one);
      if (mounted.ok() || mounted.error().sys_errno() != EPROTONOSUPPORT) break;
    }
    return mounted;
  };
  co_return co_await guarded(name, std::move(try_versions), stop);
}

io::Task<Result<>> NodeMounts::mount(std::string name, std::stop_token stop) {
  const MountSettings& wanted = node_.settings.mounts.at(name);
  const std::string own_directory = wanted.path.empty() ? node_.settings.volumes_dir : "";
  auto mounted_already = [target = mount_point(name), own_directory]() -> Result<bool> {
    if (open_if_mounted(target).ok()) return true;
    if (!own_directory.empty()) STEPPE_TRY_VOID(private_directory(own_directory));
    std::error_code ignored;  // opening it says what is wrong
    std::filesystem::create_directories(target, ignored);
    STEPPE_TRY_VOID(kernel::Beneath::at(target));
    if (!kernel::holds_data(target)) return false;
    return {Code::kExists, target + " is not empty, and mounting would hide its files"};
  };
  STEPPE_CO_TRY(const bool mounted, co_await guarded(name, std::move(mounted_already), stop));
  if (mounted) co_return Result<>();
  if (wanted.nfs.empty() && wanted.smb.empty()) co_return co_await mount_disk(name, stop);
  co_return co_await mount_share(name, stop);
}

io::Task<void> NodeMounts::keep_mounted(std::string name, io::Event& tried, std::stop_token stop) {
  std::string& fault = faults_.at(name);
  do {
    const Result<> mounted = co_await mount(name, stop);
    const std::string now = mounted.ok() ? "" : mounted.error().message();
    // One that hangs stays offered: its tasks wait, and are not moved for that.
    const bool hangs = fault.empty() && guards_.at(name).stuck();
    if (!stop.stop_requested() && now != fault && !hangs) {
      if (mounted.ok()) node_.logger.info("mounted", {{"mount", name}, {"at", mount_point(name)}});
      else node_.logger.error("not mounted; tasks that need it wait", {{"mount", name}, {"why", now}});
      if (std::exchange(fault, now).empty() != now.empty()) node_.client->refresh_node();
    }
    tried.set();
  } while ((co_await io::sleep_for(node_.loop, kMountPeriod, stop)).ok());
}

// Side by side, so that one which hangs holds up no other.
io::Task<void> NodeMounts::run(io::Event& settled, std::stop_token stop) {
  io::Scope mounts(node_.loop);
  std::list<io::Event> tried;
  for (const auto& [name, fault] : faults_) mounts.spawn(keep_mounted(name, tried.emplace_back(node_.loop), stop));

  for (io::Event& one : tried) (void)co_await one.wait();
  settled.set();
  co_await mounts.join();
}

void NodeMounts::describe(schema::Node& node) const {
  for (const auto& [name, fault] : faults_) {
    const MountSettings& wanted = node_.settings.mounts.at(name);
    // Part of the node's class: a job that waits for the volume is tried again when it comes.
    const std::string attribute = "storage.mount." + name;
    node.mutable_host_volumes()->erase(name);
    node.mutable_attributes()->erase(attribute);
    if (!fault.empty()) continue;
    (*node.mutable_attributes())[attribute] = wanted.nfs.empty() ? wanted.smb.empty() ? "disk" : "smb" : "nfs";
    schema::ClientHostVolumeConfig& offered = (*node.mutable_host_volumes())[name];
    offered.set_name(name);
    offered.set_path(mount_point(name));
    offered.set_read_only(wanted.read_only);
  }
}

io::Task<Result<drivers::Mount>> NodeMounts::acquire(std::string name, std::stop_token stop) {
  if (const std::string& fault = faults_.at(name); !fault.empty()) co_return Error(Code::kUnavailable, fault);

  const std::string path = mount_point(name);
  auto opened = co_await node_.probes->open(path, [path] { return open_if_mounted(path); }, std::move(stop));
  if (!opened.ok()) co_return Error(Code::kUnavailable, opened.error().message());
  co_return drivers::Mount{.source = *std::move(opened), .read_only = node_.settings.mounts.at(name).read_only};
}

std::vector<std::string> NodeMounts::behind(const std::string& path) const {
  std::string bound = std::filesystem::path(path + "/").lexically_normal().string();
  std::vector<std::string> names;
  for (const auto& [name, wanted] : node_.settings.mounts) {
    const std::string own = wanted.path + "/";
    if (!wanted.path.empty() && (bound.starts_with(own) || own.starts_with(bound))) names.push_back(name);
  }
  return names;
}

}  // namespace steppe::client
