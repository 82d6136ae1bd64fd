#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "drivers/api/driver.h"

// Files of the Container Device Interface (the CNCF's container-device-interface, SPEC.md), in JSON or YAML.
namespace steppe::devices {

struct CdiEdits {
  struct Mount {
    std::string host_path, task_path;
    bool read_only = false;
  };
  std::vector<std::string> env;  // "KEY=value"
  std::vector<drivers::DeviceNode> nodes;
  std::vector<Mount> mounts;
  std::vector<std::string> unsupported;  // what else the file asks for: "hooks"

  void add(const CdiEdits& more);
};

struct CdiSpec {
  std::string kind;  // "vendor.com/class"
  CdiEdits common;
  std::map<std::string, CdiEdits> devices;  // by name

  // kInvalid says what is wrong. Any bytes are safe to read.
  static Result<CdiSpec> parse(std::string_view text);
};

// (blocks) The edits for "vendor.com/class=NAME" from the files in `directories`, of which the last wins. kNotFound
// also names the files that could not be read.
Result<CdiEdits> find_cdi_device(const std::vector<std::string>& directories, std::string_view name);

}  // namespace steppe::devices
