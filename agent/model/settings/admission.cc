#include "agent/model/settings/admission.h"

#include <format>

#include "agent/model/settings/job_settings.h"
#include "agent/model/settings/retired_keys.h"
#include "agent/schema/job.pb.h"
#include "init/base/text.h"

namespace steppe::job_settings {
namespace {

using MetaMap = google::protobuf::Map<std::string, std::string>;

struct MetaBlock {
  Places place;
  const MetaMap* meta;
  std::string prefix;  // names the block at the start of a message
};

std::vector<MetaBlock> meta_blocks(const schema::Job& job) {
  std::vector<MetaBlock> blocks{{kJob, &job.meta(), ""}};
  for (const schema::TaskGroup& group : job.task_groups()) {
    if (!group.meta().empty()) blocks.push_back({kGroup, &group.meta(), std::format("group \"{}\": ", group.name())});

    for (const schema::Task& task : group.tasks()) {
      if (task.meta().empty()) continue;
      blocks.push_back({kTask, &task.meta(), std::format(R"(group "{}": task "{}": )", group.name(), task.name())});
    }
  }
  return blocks;
}

std::string_view after_prefix(std::string_view key) { return key.substr(key.find_first_of("_.-") + 1); }

bool looks_like_setting(std::string_view key) {
  const std::string prefix = lower(key.substr(0, key.find_first_of("_.-")));
  if (prefix.size() == key.size()) return false;
  if (prefix == "steppe") return true;

  // The slip may be in the prefix, as in "stepe_backup".
  const bool is_slip = prefix.starts_with("ste") && prefix.contains('p') && prefix != "step" && prefix != "steps";
  const Setting* meant = is_slip ? nearest(after_prefix(key)) : nullptr;
  return meant != nullptr && meant->name() == after_prefix(key);
}

void respell_meta(MetaMap& meta) {
  for (auto& [key, text] : meta) {
    const Setting* setting = find(key);
    if (setting == nullptr || !setting->is_respelled) continue;

    const Value value = setting->parse(text).value_or(Value());
    std::string_view spelling = value.word;
    if (value.on) spelling = *value.on ? "true" : "false";
    if (value.is_given && !spelling.empty() && spelling != value.text) text = spelling;
  }
}

}  // namespace

std::vector<std::string> errors_of(const schema::Job& job) {
  std::vector<std::string> errors;
  for (const MetaBlock& block : meta_blocks(job)) {
    for (const Setting* setting : kAll) {
      const auto given = block.meta->find(setting->key);
      if (given == block.meta->end() || setting->author == Author::kSteppe) continue;

      if ((setting->places & block.place) == 0) {
        errors.push_back(
            std::format("{}move {} to the meta of {}", block.prefix, setting->key, describe(setting->places)));
      } else if (const Result<Value> value = setting->parse(given->second); !value.ok()) {
        errors.push_back(block.prefix + value.error().message());
      }
    }
  }
  return errors;
}

std::map<std::string, std::string> unknown_keys_of(const schema::Job& job) {
  std::map<std::string, std::string> unknown;
  for (const MetaBlock& block : meta_blocks(job)) {
    for (const auto& [key, text] : *block.meta) {
      if (find(key) != nullptr || key == kRetiredEditionKey || unknown.contains(key) || !looks_like_setting(key))
        continue;

      std::string& sentence = unknown[key] = std::format("{}meta {} is not a setting", block.prefix, key);
      if (const Setting* meant = nearest(after_prefix(key))) sentence += std::format(". Did you mean {}?", meant->key);
    }
  }
  return unknown;
}

std::vector<std::string> warnings_of(const schema::Job& job) {
  std::vector<std::string> warnings;
  for (const auto& [key, sentence] : unknown_keys_of(job)) {
    if (warnings.size() < kMaxUnknownKeys) warnings.push_back(sentence);
  }
  return warnings;
}

void respell(schema::Job& job) {
  respell_meta(*job.mutable_meta());
  for (schema::TaskGroup& group : *job.mutable_task_groups()) {
    respell_meta(*group.mutable_meta());
    for (schema::Task& task : *group.mutable_tasks()) respell_meta(*task.mutable_meta());
  }
}

}  // namespace steppe::job_settings
