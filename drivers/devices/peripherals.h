#pragma once

#include <map>
#include <string>
#include <vector>

#include "drivers/devices/watch_context.h"

namespace steppe::devices {

// A USB, serial, GPIO or similar device that a `device` block of the configuration selects.
struct Peripheral {
  std::string id;    // "NAME-SERIAL", or "NAME-PORT" without a serial number of its own
  std::string node;  // "/dev/ttyUSB0"
  std::string plug;  // differs each time the device is plugged in
  std::string vendor, product, serial, port;
};

// (blocks) Reads sysfs below `root`.
std::vector<Peripheral> find_peripherals(const std::string& root, const drivers::PeripheralRule& rule);

// Follows the peripherals of all rules as they are plugged and unplugged.
//
// The kernel gives the number of an unplugged device to the next one, which a task that still holds the old node could
// open. So the tasks of a device restart when it is unplugged or comes back, and wait for it for unplugged_grace.
class PeripheralWatch {
 public:
  struct Known {
    drivers::Device device;
    std::string node;
    MonoTime last_seen;
  };

  explicit PeripheralWatch(WatchContext& context) : context_(context) {}
  io::Task<void> run(std::stop_token stop);
  bool looked() const { return looked_; }
  const std::map<std::string, Known>& known() const { return known_; }  // by id

 private:
  void recall(const drivers::PeripheralRule& rule);
  Known& entry(const drivers::PeripheralRule& rule, const std::string& id);
  void update(const drivers::PeripheralRule& rule, const std::vector<Peripheral>& found);

  WatchContext& context_;
  std::map<std::string, Known> known_;
  bool looked_ = false;
};

}  // namespace steppe::devices
