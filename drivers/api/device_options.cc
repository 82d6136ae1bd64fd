#include "drivers/api/device_options.h"

#include <algorithm>
#include <cctype>

#include "init/base/text.h"

namespace steppe::drivers {
namespace {

constexpr int64_t kMostShares = 64;

std::string read_usb_id(BlockReader& read, std::string_view key) {
  std::string id = lower(read.text(key));
  if (!id.empty() && (id.size() != 4 || id.find_first_not_of("0123456789abcdef") != std::string::npos))
    read.reject(key, "expected four hexadecimal digits as lsusb shows them, such as \"10c4\"");
  return id;
}

PeripheralRule read_peripheral(BlockReader& read) {
  PeripheralRule out;
  out.name = read.text("label");
  const auto plain = [](unsigned char c) { return std::isalnum(c) != 0 || c == '-' || c == '_'; };
  if (out.name.empty() || out.name.size() > 64 || !std::ranges::all_of(out.name, plain))
    read.reject("label", "a device needs a name of 1 to 64 letters, digits, - and _: device \"NAME\" { … }");
  out.type = read.choice("type", {"usb", "serial", "gpio", "i2c", "spi", "hidraw", "video"}, "");
  if (out.type.empty()) read.reject("type", "is required: usb, serial, gpio, i2c, spi, hidraw or video");
  out.vendor = read_usb_id(read, "vendor");
  out.product = read_usb_id(read, "product");
  out.serial = read.text("serial");
  out.port = read.text("port");
  out.node = read.text("node");
  out.shares = read.integer("shares", 1, 1, kMostShares);
  // Without a selector these would match the machine's console, keyboard or boot stick.
  const bool selects = !(out.vendor + out.product + out.serial + out.port + out.node).empty();
  if (!selects && (out.type == "usb" || out.type == "serial" || out.type == "hidraw"))
    read.reject("type", "this type needs vendor, product, serial, port or node to select the device");
  return out;
}

Duration read_period(BlockReader& read, std::string_view key, Duration otherwise) {
  const Duration period = read.duration(key, otherwise);
  if (period < std::chrono::milliseconds(100)) read.reject(key, "must be 100ms or longer");
  return period;
}

std::vector<std::string> read_directories(BlockReader& read, std::string_view key) {
  std::vector<std::string> paths = read.words(key);
  for (const std::string& path : paths) {
    if (!path.starts_with('/')) read.reject(key, "expected absolute paths");
  }
  return paths;
}

RebootPolicy read_reboot_policy(BlockReader& read) {
  RebootPolicy out;
  out.after = read_period(read, "after", out.after);
  out.per = read_period(read, "per", out.per);
  out.limit = read.integer("limit", out.limit, 1, 100);
  if (std::vector<std::string> command = read.words("command"); !command.empty()) out.command = std::move(command);
  if (!out.command.front().starts_with('/')) read.reject("command", "must begin with the absolute path of a program");
  return out;
}

// A block of a later file replaces the earlier one of its name.
template <class Block>
void replace_named(std::vector<Block>& blocks, Block block) {
  std::erase_if(blocks, [&](const Block& earlier) { return earlier.name == block.name; });
  blocks.push_back(std::move(block));
}

}  // namespace

Result<DeviceOptions> DeviceOptions::parse(const ConfigMap& config) {
  BlockReader read(config, "devices plugin");
  DeviceOptions out;
  out.host_root = read.text("host_root");
  if (!out.host_root.empty() && !out.host_root.starts_with('/')) read.reject("host_root", "must be an absolute path");
  while (out.host_root.ends_with('/')) out.host_root.pop_back();
  out.ignored_gpu_ids = read.words("ignored_gpu_ids");
  out.nvidia_library_dirs = read_directories(read, "nvidia_library_dirs");
  if (config.contains("cdi_dirs")) out.cdi_dirs = read_directories(read, "cdi_dirs");
  out.reserved_only = read.boolean("reserved_only", false);
  out.cluster_profiles = read.boolean("cluster_profiles", false);
  out.gpu_shares = read.integer("gpu_shares", 1, 1, kMostShares);
  out.max_celsius = read.integer("max_celsius", out.max_celsius, 30, 125);
  out.huge_pages_2m = read.integer("huge_pages_2m", 0, 0, 1 << 24);
  out.huge_pages_1g = read.integer("huge_pages_1g", 0, 0, 1 << 16);
  out.interval = read_period(read, "interval", out.interval);
  if (out.interval > std::chrono::seconds(30)) read.reject("interval", "must be 30s or shorter");
  out.hang_timeout = read_period(read, "hang_timeout", out.hang_timeout);
  out.recover_after = read_period(read, "recover_after", out.recover_after);
  out.unplugged_grace = read_period(read, "unplugged_grace", out.unplugged_grace);
  read.each("profile", [&](BlockReader& block) { replace_named(out.profiles, GpuProfile::from_block(block)); });
  read.each("device", [&](BlockReader& block) { replace_named(out.peripherals, read_peripheral(block)); });
  read.each("reboot_on_fault", [&](BlockReader& block) { out.reboot = read_reboot_policy(block); });
  STEPPE_TRY_VOID(read.finish());
  return out;
}

Result<std::vector<std::string>> DeviceOptions::add_nvidia_plugin(const ConfigMap& config) {
  ConfigMap known;
  std::vector<std::string> unused;
  for (const auto& [key, value] : config) {
    if (key == "enabled" || key == "ignored_gpu_ids") known[key] = value;
    else unused.push_back(key);
  }
  BlockReader read(known, "NVIDIA plugin");
  nvidia = read.boolean("enabled", true);
  for (std::string& id : read.words("ignored_gpu_ids")) ignored_gpu_ids.push_back(std::move(id));
  STEPPE_TRY_VOID(read.finish());
  return unused;
}

}  // namespace steppe::drivers
