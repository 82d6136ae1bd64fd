#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "init/io/child.h"
#include "init/io/loop.h"
#include "init/machine/network/settings.h"
#include "init/sys/kernel/beneath.h"

// Wi-Fi, by the wpa_supplicant of the extension "wifi". It only brings the carrier.
namespace steppe::network {

// wpa_supplicant.conf(5). Pure.
std::string supplicant_config(const WifiSettings& settings);

struct WifiNews {
  enum class Kind : uint8_t { kNone, kJoined, kLeft, kRefused } kind = Kind::kNone;
  std::string text;  // for people, in our words: nothing of the line is in it
};
// Of one line of wpa_supplicant's output. Pure.
WifiNews read_supplicant_line(const WifiSettings& settings, std::string_view line);

struct WifiPlace {
  io::Loop& loop;
  io::Processes& processes;
  const kernel::Beneath& run;  // for the configuration
  std::string run_path;
  std::string extension;  // where it is mounted
  std::function<void(const std::string& line)> show;
};
// Until `stop`: waits for the extension and a wireless device, and keeps wpa_supplicant running on the first such device.
// What keeps the machine from joining is shown, and the same thing only once in a row.
io::Task<void> keep_wifi(WifiPlace place, WifiSettings settings, std::stop_token stop);

}  // namespace steppe::network
