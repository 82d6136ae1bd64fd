#pragma once

#include <map>
#include <optional>
#include <stop_token>
#include <string>
#include <variant>
#include <vector>

#include "drivers/api/driver.h"
#include "init/io/task.h"
#include "init/io/wait.h"

namespace steppe::drivers {

struct DeviceAttribute {
  std::variant<int64_t, std::string> value;
  std::string unit;
  friend bool operator==(const DeviceAttribute&, const DeviceAttribute&) = default;
};

// A sensor that the card's driver lacks stays empty.
struct GpuReading {
  std::optional<double> celsius, watts, limit_watts, fan_rpm, fan_percent, busy_percent, used_mib, total_mib;
};

// One GPU or peripheral of the node.
struct Device {
  std::string vendor, type, name;  // as a job's `device` block has them
  std::string id;                  // stays the same across restarts and plugging
  std::string address;             // of a GPU on the PCI bus
  std::optional<uint64_t> numa_node;  // absent: no node is nearer than another
  std::map<std::string, DeviceAttribute> attributes;
  int64_t shares = 1;   // how many tasks may hold it
  std::string fault;    // why no task is placed on it; empty: healthy
  bool failed = false;  // the fault also ends the tasks that hold it; otherwise they wait for it
  std::string tuning;   // the state of its profile, for people
  GpuReading reading;

  // Returns "" for an attribute that is missing or a number.
  std::string text_of(std::string_view attribute) const {
    const auto found = attributes.find(std::string(attribute));
    const auto* text = found == attributes.end() ? nullptr : std::get_if<std::string>(&found->second.value);
    return text == nullptr ? "" : *text;
  }
};

// The node lists a shared device once for each share: "ID", "ID::2", "ID::3".
inline std::string_view device_of_share(std::string_view share) { return share.substr(0, share.find("::")); }

// Something that happened to a device, for the node's events.
struct DeviceNews {
  std::string id, message;
  bool restart_tasks = false;  // the device nodes that tasks hold are out of date
};

struct DeviceRequest {
  std::vector<std::string> reserved;   // ids of devices that the scheduler has given the task
  std::vector<std::string> cdi_names;  // "nvidia.com/gpu=all"
  // With runtime = "nvidia": the value of NVIDIA_VISIBLE_DEVICES.
  std::optional<std::string> nvidia_visible;
};

// Whether an entry of a container's `devices` is a name of the Container Device Interface instead of a path.
inline bool is_cdi_name(std::string_view entry) { return !entry.starts_with('/') && entry.contains('='); }

// The node's devices. Loop thread of the client only; no call waits for a device.
class DeviceHost {
 public:
  virtual ~DeviceHost() = default;

  // Watches and tunes the devices until `stop`.
  virtual io::Task<void> run(std::stop_token stop) = 0;
  virtual std::vector<Device> devices() const = 0;
  // Whether each device has answered or timed out once. Until then, ids may be missing.
  virtual bool settled() const = 0;
  // Pulsed when devices() differs in more than readings, and when there is news.
  virtual io::Event& changed() = 0;
  virtual std::vector<DeviceNews> take_news() = 0;
  // For the node: "gpu.count", "memory.hugepages.2m".
  virtual std::map<std::string, std::string> attributes() const = 0;

  virtual bool wants_cluster_profiles() const = 0;
  // All of the cluster's profiles, by name, each as GpuProfile::from_line() reads it.
  virtual void set_cluster_profiles(std::map<std::string, std::string> lines) = 0;

  // The variables that tell a task which of the devices are its own.
  virtual std::map<std::string, std::string> variables(const std::vector<std::string>& ids,
                                                       Isolation isolation) const = 0;
  // Adds device nodes, the driver's libraries and variables to `task`, whose driver isolates it.
  virtual Result<> grant(const DeviceRequest& request, TaskConfig& task) const = 0;
};

}  // namespace steppe::drivers
