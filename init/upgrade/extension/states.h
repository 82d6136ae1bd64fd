#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "init/base/bytes.h"
#include "init/base/result.h"

namespace steppe::extension {

// How one extension of the running image is.
enum class Condition : uint8_t {
  kMounted = 1,
  kMissing = 2,  // no file of it on this machine
  kRefused = 3,  // a file, but not the one that the image names, or not for this machine
  kFailed = 4,   // the right one, which could not be mounted or put to use
  // Mounted, but the modules that the builder compiled did not load. These two are no faults of the image: the cause may be a card
  // or the firmware, which must not keep the machine from its updates.
  kNotLoaded = 5,
  kNeedsReboot = 6,  // it came after the kernel was locked down
};
bool lacks_driver(Condition condition);  // kNotLoaded or kNeedsReboot
std::string_view condition_name(Condition condition);  // "mounted", "missing", "refused", "failed", "not loaded", "needs reboot"

struct State {
  std::string name;
  Condition condition = Condition::kMissing;
  std::string detail;  // where it is mounted; or what is wrong, for people
  friend bool operator==(const State&, const State&) = default;
};

std::string describe(const State& state);  // "gpu missing: …"

// What `steppe-node extensions` leaves for whoever asks how the extensions are: one frame of type kExtensionStates, version 1. Of
// the n-th extension, from 0 on: 3n+1 name, 3n+2 condition, 3n+3 detail.
inline constexpr const char* kStatesFile = "/run/steppe/extensions.state";
inline constexpr size_t kMaxStates = 64 << 10;  // bytes
std::string encode_states(const std::vector<State>& states);
Result<std::vector<State>> decode_states(ByteView bytes);
// None if the file cannot be read.
std::vector<State> read_states(const std::string& states_file);

// "gpu missing: …; nic refused: …" of those that are not mounted, or "". An image whose extensions have faults is no good image.
std::string faults(const std::vector<State>& states);
// As faults() of the file's states. A file that is not there says "" where the image names no extension, and else that nobody looked.
Result<std::string> read_faults(const std::string& states_file, size_t named, const std::vector<std::string>& may_be_missing = {});

}  // namespace steppe::extension
