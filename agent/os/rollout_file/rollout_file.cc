#include "agent/os/rollout_file/rollout_file.h"

#include <algorithm>
#include <format>

#include "init/base/byte_size.h"
#include "init/base/text.h"
#include "init/hcl/eval.h"

namespace steppe::rollout_file {
namespace {

constexpr RolloutSetting kRolloutSettings[] = {
    {"image", Takes::kWord, "version or digest of a published image"},
    {"node-pool", Takes::kWords, "only nodes of this pool; * and ? match, as in all selectors", "node_pools"},
    {"node-class", Takes::kWords, "only nodes of this class", "node_classes"},
    {"datacenter", Takes::kWords, "only nodes of this datacenter", "datacenters"},
    {"meta", Takes::kPairs, "only nodes with this KEY=VALUE"},
    {"hardware", Takes::kWords, "only this hardware, as `rollout machines` names it, or with this PCI id (10de:*)"},
    {"canaries", Takes::kCount,
     "nodes of each class of hardware that are done before the rest of it begins (default 1)"},
    {"waves", Takes::kWords, "how many nodes are done after each wave: 1,10%,50%"},
    {"wave-pause", Takes::kSpan, "time between two waves"},
    {"max-unavailable", Takes::kWord,
     "nodes at once, a number or a percentage (default: grows from 1 to 10%; 1 with waves)"},
    {"max-unavailable-per-rack", Takes::kWord, "the same for each value of meta.rack"},
    {"window", Takes::kWord, "nodes begin their update only after these times, as cron writes them: \"0 2 * * *\""},
    {"window-duration", Takes::kSpan, "and for so long"},
    {"time-zone", Takes::kWord, "of the window (default UTC)"},
    {"soak", Takes::kSpan, "how long a node has to work well on the new image (default 1m)"},
    {"healthy-deadline", Takes::kSpan, "how long it may take to get there (default 10m)"},
    {"drain-deadline", Takes::kSpan, "after which a drain is given up, and the rollout pauses (default 1h)"},
    {"drain-force", Takes::kYesNo, "end what still runs at that deadline instead"},
    {"lease-deadline", Takes::kSpan, "for each of fetching, staging, restarting and the trial (default 30m)"},
    {"power-cycle", Takes::kYesNo,
     "cycle the power of a machine that is not back by then, once, and wait as long again"},
    {"ignore-system-jobs", Takes::kYesNo, "do not wait for system jobs to run on the node again"},
    {"ignore-job-health", Takes::kYesNo, "do not look at the health of jobs"},
    {"check-job", Takes::kWord, "a parameterized batch job that has to succeed on each node"},
    {"check-namespace", Takes::kWord, "its namespace (default: default)"},
    {"max-failures", Takes::kCount, "nodes of one class of hardware that may fail before it pauses (default 0)"},
    {"auto-revert", Takes::kYesNo, "take all nodes back to the image they had instead of pausing"},
    {"rebalance", Takes::kYesNo, "end with a rebalance (default: yes)"},
    {"downgrade", Takes::kYesNo, "allow an image older than the one that runs"},
    {"bandwidth", Takes::kSize, "bytes a second at which each node fetches the image: 10MiB"},
    {"servers-only", Takes::kYesNo, "each node fetches the image from the servers, none from its neighbours"},
    {"metered", Takes::kYesNo, "machines also fetch the image over metered uplinks, instead of waiting for another"},
};

std::string attribute_of(const RolloutSetting& setting) {
  std::string name(setting.flag);
  std::ranges::replace(name, '-', '_');
  return name;
}

Error takes_otherwise(std::string_view found, std::string_view expected) {
  return {Code::kInvalid, std::format("expected {}, found \"{}\"", expected, found)};
}

Result<> set_several(const RolloutSetting& setting, const google::protobuf::FieldDescriptor* field,
                     const std::vector<std::string>& texts, schema::RolloutSpec& spec) {
  spec.GetReflection()->ClearField(&spec, field);
  for (const std::string& text : texts) {
    if (setting.takes == Takes::kPairs) {
      const size_t equals = text.find('=');
      if (equals == 0 || equals == std::string::npos) return takes_otherwise(text, "KEY=VALUE");
      (*spec.mutable_meta())[text.substr(0, equals)] = text.substr(equals + 1);
    } else if (setting.flag == "hardware") {  // makers have commas in their names
      spec.add_hardware(text);
    } else {
      for (const std::string_view word : split(text, ','))
        spec.GetReflection()->AddString(&spec, field, std::string(trim(word)));
    }
  }
  return {};
}

// As flags would say it. False: something is nested, or null.
bool flatten_value(const hcl::Value& value, std::vector<std::string>& into, const std::string& prefix = {}) {
  switch (value.kind()) {
    case hcl::Kind::kString: into.push_back(prefix + value.string()); return true;
    case hcl::Kind::kNumber: into.push_back(prefix + value.number().text()); return true;
    case hcl::Kind::kBool: into.push_back(prefix + (value.boolean() ? "true" : "false")); return true;
    default: return false;
  }
}

class RolloutFile {
 public:
  RolloutFile(const hcl::Source& source, hcl::Diagnostics& diagnostics) : source_(source), diagnostics_(diagnostics) {}

  schema::RolloutSpec read(const hcl::Body& body) {
    for (const hcl::Attribute& attribute : body.attributes) read_attribute(attribute);
    for (const hcl::Block& block : body.blocks) {
      if (block.type != "meta" || !block.body.blocks.empty()) {
        diagnostics_.error(source_, block.header, "Unexpected block",
                           "A rollout has attributes and a block \"meta\", at the top or in one block \"rollout\".");
        continue;
      }
      for (const hcl::Attribute& attribute : block.body.attributes) {
        const std::optional<std::vector<std::string>> texts = texts_of(attribute);
        if (texts) (*spec_.mutable_meta())[attribute.name] = join(*texts, ",");
      }
    }
    return spec_;
  }

 private:
  std::optional<std::vector<std::string>> texts_of(const hcl::Attribute& attribute) {
    hcl::Evaluation evaluation{source_, nullptr, functions_, budget_, diagnostics_};
    const std::optional<hcl::Value> value = hcl::evaluate(*attribute.expr, evaluation);
    if (!value) return std::nullopt;
    std::vector<std::string> texts;
    bool flat = true;
    if (value->is_sequence()) {
      for (const hcl::Value& item : value->sequence()) flat = flat && flatten_value(item, texts);
    } else if (value->is_mapping()) {
      for (const auto& [key, item] : value->mapping()) flat = flat && flatten_value(item, texts, key + "=");
    } else {
      flat = flatten_value(*value, texts);
    }
    if (flat) return texts;
    diagnostics_.error(source_, attribute.name_range, "Unsuitable value",
                       "Expected a text, a number, or a list of them.");
    return std::nullopt;
  }

  void read_attribute(const hcl::Attribute& attribute) {
    const auto is_it = [&](const RolloutSetting& one) {
      return attribute_of(one) == attribute.name || one.field == attribute.name;
    };
    const auto* setting = std::ranges::find_if(kRolloutSettings, is_it);
    if (setting == std::end(kRolloutSettings)) {
      std::vector<std::string> names;
      for (const RolloutSetting& one : kRolloutSettings) names.push_back(attribute_of(one));
      const std::string_view near =
          hcl::nearest_name(attribute.name, std::vector<std::string_view>(names.begin(), names.end()));
      const std::string hint =
          near.empty() ? "`rollout start -help` lists them." : std::format("Did you mean \"{}\"?", near);
      diagnostics_.error(source_, attribute.name_range, "Unexpected name",
                         std::format("\"{}\" is no setting of a rollout. {}", attribute.name, hint));
      return;
    }
    const std::optional<std::vector<std::string>> texts = texts_of(attribute);
    const Result<> set = texts ? set_setting(*setting, *texts, spec_) : Result<>();
    if (!set.ok()) {
      diagnostics_.error(source_, attribute.name_range, "Unsuitable value",
                         attribute.name + ": " + set.error().message());
    }
  }

  const hcl::Source& source_;
  hcl::Diagnostics& diagnostics_;
  hcl::Budget budget_;
  hcl::FunctionTable functions_;
  schema::RolloutSpec spec_;
};

}  // namespace

std::span<const RolloutSetting> rollout_settings() { return kRolloutSettings; }

Result<> set_setting(const RolloutSetting& setting, const std::vector<std::string>& texts, schema::RolloutSpec& spec) {
  const auto* fields = spec.GetReflection();
  const auto* field =
      spec.GetDescriptor()->FindFieldByName(setting.field.empty() ? attribute_of(setting) : std::string(setting.field));
  if (field->is_repeated()) return set_several(setting, field, texts, spec);
  if (texts.size() != 1) return {Code::kInvalid, "expected one value"};
  const std::string& text = texts.front();
  if (setting.takes == Takes::kWord) {
    fields->SetString(&spec, field, text);
  } else if (setting.takes == Takes::kYesNo) {
    if (text != "true" && text != "false") return takes_otherwise(text, "true or false");
    fields->SetBool(&spec, field, text == "true");
  } else if (setting.takes == Takes::kCount) {
    const Result<int64_t> count = parse_int(text);
    if (!count.ok()) return takes_otherwise(text, "a whole number");
    fields->SetInt64(&spec, field, *count);
  } else if (setting.takes == Takes::kSpan) {
    const Result<Duration> span = parse_duration(text);
    if (!span.ok()) return takes_otherwise(text, R"(a duration such as "90s" or "1h30m")");
    fields->SetInt64(&spec, field, span->count());
  } else {
    const Result<Bytes> size = parse_byte_size(text);
    if (!size.ok()) return takes_otherwise(text, R"(a size such as "10MiB")");
    fields->SetUInt64(&spec, field, size->count);
  }
  return {};
}

schema::RolloutSpec read_rollout_body(const hcl::Source& source, const hcl::Body& body, hcl::Diagnostics& diagnostics) {
  return RolloutFile(source, diagnostics).read(body);
}

}  // namespace steppe::rollout_file
