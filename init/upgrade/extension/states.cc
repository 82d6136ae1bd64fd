#include "init/upgrade/extension/states.h"

#include <algorithm>
#include <format>

#include "init/frame/frame.h"
#include "init/sys/kernel/host_file.h"
#include "init/upgrade/manifest.h"

namespace steppe::extension {
namespace {

constexpr uint16_t kVersion = 1;
constexpr size_t kMaxDetail = 1024;
// Of the n-th, 3n on.
enum Tag : uint16_t { kTagName = 1, kTagCondition, kTagDetail, kTags = 3 };

}  // namespace

std::string_view condition_name(Condition condition) {
  switch (condition) {
    case Condition::kMounted: return "mounted";
    case Condition::kMissing: return "missing";
    case Condition::kRefused: return "refused";
    case Condition::kFailed: return "failed";
    case Condition::kNotLoaded: return "not loaded";
    case Condition::kNeedsReboot: return "needs reboot";
  }
  return "";
}

bool lacks_driver(Condition condition) { return condition == Condition::kNotLoaded || condition == Condition::kNeedsReboot; }

std::string describe(const State& state) { return std::format("{} {}: {}", state.name, condition_name(state.condition), state.detail); }

std::string encode_states(const std::vector<State>& states) {
  frame::Builder builder(frame::kExtensionStates, kVersion);
  uint16_t at = 0;
  for (const State& state : states) {
    builder.text(at + kTagName, state.name).integer(at + kTagCondition, static_cast<int64_t>(state.condition));
    builder.text(at + kTagDetail, std::string_view(state.detail).substr(0, kMaxDetail));
    at += kTags;
  }
  return builder.finish();
}

Result<std::vector<State>> decode_states(ByteView bytes) {
  STEPPE_TRY(frame::Message message, frame::decode(bytes, frame::kExtensionStates, kVersion, kMaxStates).wrap("states of the extensions"));
  std::vector<State> out;
  for (uint16_t at = 0; message.has(at + kTagName); at += kTags) {
    const int64_t condition = message.integer(at + kTagCondition);
    if (condition < 1 || condition > static_cast<int64_t>(Condition::kNeedsReboot) || out.size() == upgrade::kMaxExtensions)
      return Error(Code::kCorrupt, "states of the extensions: too many, or one that is no state");
    out.push_back({std::string(message.text(at + kTagName)), static_cast<Condition>(condition), std::string(message.text(at + kTagDetail))});
  }
  return out;
}

std::vector<State> read_states(const std::string& states_file) {
  const std::string bytes = kernel::read_host_file(states_file, Bytes(kMaxStates)).value_or("");
  return decode_states(as_bytes(bytes)).value_or(std::vector<State>());
}

std::string faults(const std::vector<State>& states) {
  std::string out;
  for (const State& state : states) {
    if (state.condition == Condition::kMounted || lacks_driver(state.condition)) continue;
    out += (out.empty() ? "" : "; ") + describe(state);
  }
  return out;
}

Result<std::string> read_faults(const std::string& states_file, size_t named, const std::vector<std::string>& may_be_missing) {
  Result<std::string> bytes = kernel::read_host_file(states_file, Bytes(kMaxStates));
  if (!bytes.ok() && bytes.error().code() == Code::kNotFound)
    return named == 0 ? std::string() : std::string("nobody looked at the extensions that this image names");
  if (!bytes.ok()) return std::move(bytes).error();
  STEPPE_TRY(std::vector<State> states, decode_states(as_bytes(*bytes)));
  std::erase_if(states, [&](const State& one) { return one.condition == Condition::kMissing && std::ranges::contains(may_be_missing, one.name); });
  return faults(states);
}

}  // namespace steppe::extension
