#include "agent/cli/rollout/rollout_settings.h"

#include <format>

#include "agent/os/rollout_file/rollout_file.h"
#include "init/hcl/parser.h"

namespace steppe::cli {

using rollout_file::RolloutSetting;
using rollout_file::Takes;

std::vector<Flags::Spec> rollout_flags() {
  using Kind = Flags::Spec::Kind;
  std::vector<Flags::Spec> flags;
  for (const RolloutSetting& one : rollout_file::rollout_settings()) {
    const bool several = one.takes == Takes::kWords || one.takes == Takes::kPairs;
    flags.push_back({one.flag,
                     several                      ? Kind::kList
                     : one.takes == Takes::kYesNo ? Kind::kSwitch
                                                  : Kind::kText,
                     one.help});
  }
  return flags;
}

Result<schema::RolloutSpec> parse_rollout_file(const std::string& path, const std::string& text) {
  const hcl::Source source{path, text};
  hcl::Diagnostics diagnostics;
  const hcl::Body top = hcl::parse_body(source, diagnostics);
  const bool wrapped = top.attributes.empty() && top.blocks.size() == 1 && top.blocks.front().type == "rollout";

  schema::RolloutSpec spec =
      rollout_file::read_rollout_body(source, wrapped ? top.blocks.front().body : top, diagnostics);
  if (diagnostics.has_errors()) return diagnostics.to_error();
  return spec;
}

Result<> take_rollout_flags(const Flags& flags, schema::RolloutSpec& spec) {
  for (const RolloutSetting& one : rollout_file::rollout_settings()) {
    if (!flags.given(one.flag)) continue;
    std::vector<std::string> texts = flags.list(one.flag);
    if (one.takes == Takes::kYesNo) texts = {flags.on(one.flag) ? "true" : "false"};
    else if (one.takes != Takes::kWords && one.takes != Takes::kPairs) texts = {flags.text(one.flag)};
    STEPPE_TRY_VOID(set_setting(one, texts, spec).wrap(std::format("-{}", one.flag)));
  }
  return {};
}

}  // namespace steppe::cli
