#include "drivers/devices/peripherals.h"

#include <algorithm>
#include <cctype>
#include <format>

#include "drivers/devices/sysfs.h"
#include "init/base/or_default.h"
#include "init/base/text.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::devices {
namespace {

constexpr const char* kUnplugged = "it is unplugged";

std::string class_directory(std::string_view type) {
  if (type == "usb" || type == "gpio") return std::format("/sys/bus/{}/devices/", type);
  if (type == "serial") return "/sys/class/tty/";
  if (type == "i2c") return "/sys/class/i2c-dev/";
  if (type == "spi") return "/sys/class/spidev/";
  return type == "video" ? "/sys/class/video4linux/" : "/sys/class/hidraw/";
}

// "bus/usb/001/004"; empty for a device without a node.
std::string node_name(const std::string& directory) {
  const std::string uevent = or_default(kernel::read_host_file(directory + "/uevent"));
  for (const std::string_view line : split(uevent, '\n')) {
    if (line.starts_with("DEVNAME=")) return std::string(line.substr(8));
  }
  return "";
}

// The USB device that `directory` is or belongs to; empty: none.
std::string usb_ancestor(std::string directory) {
  for (; directory.contains("/usb"); directory.resize(directory.rfind('/'))) {
    if (exists(directory + "/idVendor")) return directory;
  }
  return "";
}

bool selects(const std::string& pattern, const std::string& value) {
  return pattern.empty() || glob_match(pattern, value);
}

std::string id_part(std::string text) {
  std::ranges::replace_if(text, [](unsigned char c) { return std::isalnum(c) == 0 && c != '.' && c != '-'; }, '_');
  return text;
}

// Cheap adapters share one serial number, and one device may have several nodes: these go by where they are.
void name_peripherals(const std::string& rule, std::vector<Peripheral>& found) {
  std::map<std::string, int> at_port;
  for (Peripheral& one : found) {
    const bool unique = !one.serial.empty() && std::ranges::count(found, one.serial, &Peripheral::serial) == 1;
    one.id = std::format("{}-{}", rule, id_part(unique ? one.serial : one.port));
    if (const int earlier = at_port[one.id]++; earlier > 0) one.id += std::format("-{}", earlier + 1);
  }
}

}  // namespace

std::vector<Peripheral> find_peripherals(const std::string& root, const drivers::PeripheralRule& rule) {
  std::vector<Peripheral> found;
  const std::string directory = root + class_directory(rule.type);
  for (const std::string& name : names_in(directory)) {
    if (!selects(rule.node, name)) continue;
    const std::string place = resolved(directory + name);
    if (place.empty() || place.contains("/devices/virtual/tty/")) continue;
    const std::string usb = usb_ancestor(place), node = node_name(place);
    Peripheral one{.node = "/dev/" + node, .plug = node, .port = name};
    if (!usb.empty()) {
      one.vendor = attribute_at(usb + "/idVendor");
      one.product = attribute_at(usb + "/idProduct");
      one.port = usb.substr(usb.rfind('/') + 1);
      one.plug += std::format(" {} {}", one.port, attribute_at(usb + "/devnum"));
    } else if (rule.type != "serial" && !rule.port.empty()) {
      // The controller of a bus on the board, such as "fe804000.i2c", which keeps its name when buses are renumbered.
      const std::vector<std::string_view> parts = split(place, '/');
      const auto part = std::ranges::find_if(parts, [&](std::string_view it) { return glob_match(rule.port, it); });
      if (part != parts.end()) one.port = *part;
    }
    if (node.empty() || !selects(rule.vendor, one.vendor) || !selects(rule.product, one.product)) continue;
    if (!usb.empty()) one.serial = attribute_at(usb + "/serial");  // last: the read waits for a device that is busy
    if (selects(rule.serial, one.serial) && selects(rule.port, one.port)) found.push_back(std::move(one));
  }
  name_peripherals(rule.name, found);
  return found;
}

PeripheralWatch::Known& PeripheralWatch::entry(const drivers::PeripheralRule& rule, const std::string& id) {
  const drivers::Device unplugged{
      .vendor = "host", .type = rule.type, .name = rule.name, .id = id, .shares = rule.shares, .fault = kUnplugged};
  return known_.try_emplace(id, Known{.device = unplugged, .last_seen = context_.loop.now()}).first->second;
}

// A device that is unplugged while the agent restarts has its grace, too.
void PeripheralWatch::recall(const drivers::PeripheralRule& rule) {
  for (const auto& [id, plug] : context_.record.below(std::format("plug/{}/", rule.name))) (void)entry(rule, id);
}

void PeripheralWatch::update(const drivers::PeripheralRule& rule, const std::vector<Peripheral>& found) {
  const MonoTime now = context_.loop.now();
  const auto key_of = [&](const std::string& id) { return std::format("plug/{}/{}", rule.name, id); };
  for (const Peripheral& one : found) {
    Known& known = entry(rule, one.id);
    const std::string before = context_.record.get(key_of(one.id));
    known.node = one.node;
    known.last_seen = now;
    known.device.fault.clear();
    for (const auto& [name, value] : {std::pair{"vendor_id", &one.vendor}, {"product_id", &one.product}}) {
      if (!value->empty()) known.device.attributes[name] = {*value};
    }
    if (before == one.plug) continue;
    context_.record.set(key_of(one.id), one.plug);
    context_.tell({one.id, std::format("Device {} is plugged in as {}", one.id, one.node),
                   !before.empty() && before != kUnplugged});
  }
  std::erase_if(known_, [&](auto& entry) {
    auto& [id, known] = entry;
    if (known.device.name != rule.name || std::ranges::contains(found, id, &Peripheral::id)) return false;
    known.device.fault = kUnplugged;
    if (context_.record.get(key_of(id)) != kUnplugged)
      context_.tell({id, std::format("Device {} is unplugged", id), true});
    const bool gone = now - known.last_seen >= context_.options.unplugged_grace;
    context_.record.set(key_of(id), gone ? "" : kUnplugged);
    if (gone) context_.tell({id, std::format("Device {} has not come back", id)});
    return gone;
  });
}

io::Task<void> PeripheralWatch::run(std::stop_token stop) {
  const drivers::DeviceOptions& options = context_.options;
  for (const drivers::PeripheralRule& rule : options.peripherals) recall(rule);
  do {
    for (const drivers::PeripheralRule& rule : options.peripherals) {
      auto find = [&] { return find_peripherals(options.host_root, rule); };
      update(rule, co_await io::run_blocking(context_.loop, find));
    }
    (void)co_await context_.save();
    if (!std::exchange(looked_, true)) context_.changed.pulse();
    (void)co_await io::sleep_for(context_.loop, std::min<Duration>(options.interval, std::chrono::seconds(1)), stop);
  } while (!options.peripherals.empty() && !stop.stop_requested());
}

}  // namespace steppe::devices
