#include "drivers/api/gpu_profile.h"

#include <algorithm>
#include <format>

#include "init/base/text.h"

namespace steppe::drivers {

GpuProfile GpuProfile::from_block(BlockReader& read) {
  GpuProfile out;
  out.name = read.text("label");
  if (out.name.empty()) read.reject("label", "a profile needs a name: profile \"NAME\" { … }");
  out.model = read.text("model");
  out.node = read.text("node");
  out.cards = read.words("cards");
  out.trial = read.duration("trial", out.trial);
  if (out.trial < std::chrono::seconds(1)) read.reject("trial", "must be 1s or longer");
  // Only the card knows its real ranges. These bounds keep the arithmetic on the values from overflowing.
  constexpr int64_t kBound = 100'000, kAbsent = kBound + 1;
  for (size_t i = 0; i < kGpuSettingNames.size(); ++i) {
    const int64_t value = read.integer(kGpuSettingNames.at(i), kAbsent, -kBound, kBound);
    if (value != kAbsent) out.settings[static_cast<GpuSetting>(i)] = value;
  }
  return out;
}

Result<GpuProfile> GpuProfile::from_line(std::string_view name, std::string_view line) {
  ConfigMap block = {{"label", std::string(name)}};
  for (const std::string_view pair : split(line, ',')) {
    if (trim(pair).empty()) continue;
    const size_t equals = pair.find('=');
    if (equals == std::string_view::npos)
      return {Code::kInvalid, std::format("profile \"{}\": expected KEY=VALUE, found \"{}\"", name, trim(pair))};
    const std::string key(trim(pair.substr(0, equals)));
    const std::string_view text = trim(pair.substr(equals + 1));
    ConfigValue value = std::string(text);
    if (const Result<int64_t> number = parse_int(text); number.ok() && std::ranges::contains(kGpuSettingNames, key))
      value = *number;
    if (key == "cards") {
      ConfigList cards;
      for (const std::string_view card : split(text, ' ')) {
        if (!card.empty()) cards.emplace_back(std::string(card));
      }
      value = std::move(cards);
    }
    if (!block.emplace(key, std::move(value)).second)
      return {Code::kInvalid, std::format("profile \"{}\": {} is set twice", name, key)};
  }
  BlockReader read(block, std::format("profile \"{}\"", name));
  GpuProfile out = from_block(read);
  if (const Result<> done = read.finish(); !done.ok()) {
    const std::string& message = done.error().message();  // it takes every block for a driver's
    return {Code::kInvalid, message.starts_with("driver ") ? message.substr(7) : message};
  }
  return out;
}

std::string to_line(const GpuSettings& settings) {
  std::vector<std::string> pairs;
  pairs.reserve(settings.size());
  for (const auto& [setting, value] : settings) pairs.push_back(std::format("{}={}", name_of(setting), value));
  return join(pairs, ", ");
}

}  // namespace steppe::drivers
