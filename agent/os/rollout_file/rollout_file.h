#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "agent/schema/rollout.pb.h"
#include "init/base/result.h"
#include "init/hcl/ast.h"
#include "init/hcl/diagnostic.h"

// Reads a rollout's settings from HCL, or from the texts of flags. Pure.
namespace steppe::rollout_file {

enum class Takes : uint8_t { kWord, kWords, kPairs, kCount, kYesNo, kSpan, kSize };

struct RolloutSetting {
  std::string_view flag;  // with underscores for its hyphens: the attribute
  Takes takes;
  std::string_view help;
  std::string_view field = {};  // of RolloutSpec, where that has another name
};

std::span<const RolloutSetting> rollout_settings();

Result<> set_setting(const RolloutSetting& setting, const std::vector<std::string>& texts, schema::RolloutSpec& spec);
schema::RolloutSpec read_rollout_body(const hcl::Source& source, const hcl::Body& body, hcl::Diagnostics& diagnostics);

}  // namespace steppe::rollout_file
