#include "drivers/api/config_block.h"

#include <format>
#include <optional>

namespace steppe::drivers {
namespace {

std::optional<std::string> scalar_text(const ConfigValue& value) {
  if (const auto* text = std::get_if<std::string>(&value.value)) return *text;
  if (const auto* number = std::get_if<int64_t>(&value.value)) return std::to_string(*number);
  if (const auto* real = std::get_if<double>(&value.value)) return std::format("{}", *real);
  if (const auto* flag = std::get_if<bool>(&value.value)) return *flag ? "true" : "false";
  return std::nullopt;
}

}  // namespace

const ConfigValue* BlockReader::value(std::string_view key) const {
  const auto found = config_.find(key);
  if (found == config_.end() || std::holds_alternative<std::monostate>(found->second.value)) return nullptr;
  return &found->second;
}

std::vector<const ConfigMap*> BlockReader::blocks(std::string_view key) {
  ignore(key);
  const ConfigValue* found = value(key);
  if (found == nullptr) return {};
  if (const auto* map = std::get_if<ConfigMap>(&found->value)) return {map};
  std::vector<const ConfigMap*> out;
  const auto* list = std::get_if<ConfigList>(&found->value);
  if (list != nullptr) {
    for (const ConfigValue& item : *list) {
      if (const auto* map = std::get_if<ConfigMap>(&item.value)) out.push_back(map);
    }
  }
  if (list == nullptr || out.size() != list->size()) reject(key, "expected a block");
  return out;
}

std::map<std::string, std::string> BlockReader::pairs(std::string_view key) {
  std::map<std::string, std::string> out;
  for (const ConfigMap* block : blocks(key)) {
    for (const auto& [name, item] : *block) {
      const std::optional<std::string> text = scalar_text(item);
      if (!text) reject(key, std::format("\"{}\": expected a string or a number", name));
      out[name] = text.value_or("");
    }
  }
  return out;
}

std::vector<std::string> BlockReader::words(std::string_view key) {
  const ConfigValue* found = value(key);
  if (found == nullptr || !std::holds_alternative<std::string>(found->value)) return text_list(key);
  return {text(key)};
}

std::string BlockReader::scalar(std::string_view key) {
  ignore(key);
  const ConfigValue* found = value(key);
  if (found == nullptr) return "";
  const std::optional<std::string> text = scalar_text(*found);
  if (!text) reject(key, "expected a string or a number");
  return text.value_or("");
}

bool BlockReader::given(std::string_view key) const {
  const ConfigValue* found = value(key);
  return found != nullptr && *found != ConfigValue("") && *found != ConfigValue(0) && *found != ConfigValue(false) &&
         *found != ConfigValue(ConfigList()) && *found != ConfigValue(ConfigMap());
}

void BlockReader::refuse(std::string_view key, std::string_view why) {
  ignore(key);
  if (given(key)) reject(key, std::format("is not supported: {}", why));
}

bool BlockReader::holds_text_list(std::string_view key) const {
  const ConfigValue* found = value(key);
  const auto* list = found == nullptr ? nullptr : std::get_if<ConfigList>(&found->value);
  return list != nullptr && !list->empty() && std::holds_alternative<std::string>(list->front().value);
}

}  // namespace steppe::drivers
