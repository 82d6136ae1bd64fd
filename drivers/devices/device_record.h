#pragma once

#include <map>
#include <string>
#include <string_view>

#include "init/base/result.h"

namespace steppe::devices {

// What the node remembers of its devices across restarts: one JSON object of strings, in the client's state directory.
//
//   version                  "1"
//   ID/good, ID/trial, ID/failed, ID/why, ID/boot     a card's profiles (tuning_trial.h)
//   card/ADDRESS             the id of the card in that slot
//   plug/NAME/ID             where a peripheral was plugged in last
//   profile/NAME             a profile of the cluster, for starts without a server
//   reboots                  the Unix times of the reboots for faulty cards
class DeviceRecord {
 public:
  static constexpr const char* kFileName = "devices.json";

  // kCorrupt, or kUnsupported for a later version.
  static Result<DeviceRecord> parse(std::string_view text);
  std::string text() const;

  std::string get(const std::string& key) const;
  void set(const std::string& key, const std::string& value);  // an empty value removes the key
  // The entries whose keys begin with `prefix`, without it.
  std::map<std::string, std::string> below(const std::string& prefix) const;
  friend bool operator==(const DeviceRecord&, const DeviceRecord&) = default;

 private:
  std::map<std::string, std::string> entries_;
};

}  // namespace steppe::devices
