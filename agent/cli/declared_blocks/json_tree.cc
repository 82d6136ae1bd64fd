#include "agent/cli/declared_blocks/json_tree.h"

#include "init/base/text.h"

namespace steppe::cli::declared {

bool is_absent(const Json& value) { return value.has_null() || value.kind_case() == Json::KIND_NOT_SET; }

const Json& at(const Json& tree, std::string_view path) {
  const Json* value = &tree;
  if (path.empty()) return *value;

  for (const std::string_view name : split(path, '.')) {
    const auto found = value->object().fields().find(std::string(name));
    if (found == value->object().fields().end()) return Json::default_instance();
    value = &found->second;
  }
  return *value;
}

Json& slot(Json& tree, std::string_view path) {
  if (path.empty()) return tree;

  Json* value = &tree;
  for (const std::string_view name : split(path, '.'))
    value = &(*value->mutable_object()->mutable_fields())[std::string(name)];
  return *value;
}

std::vector<Json> items_at(const Json& tree, std::string_view path) {
  const auto& items = at(tree, path).list().items();
  return {items.begin(), items.end()};
}

std::vector<std::string> texts_at(const Json& tree, std::string_view path) {
  std::vector<std::string> texts;
  for (const Json& item : at(tree, path).list().items()) texts.push_back(item.text());
  return texts;
}

std::map<std::string, Json> entries_at(const Json& tree, std::string_view path) {
  std::map<std::string, Json> entries;
  for (const auto& [name, value] : at(tree, path).object().fields()) entries[name] = value;
  return entries;
}

Json json_text(std::string_view text) {
  Json value;
  value.set_text(std::string(text));
  return value;
}

Json json_texts(const std::vector<std::string>& texts) {
  Json value;
  schema::ValueList& list = *value.mutable_list();
  for (const std::string& text : texts) list.add_items()->set_text(text);
  return value;
}

Json json_with(std::string_view path, Json value) {
  Json tree;
  slot(tree, path) = std::move(value);
  return tree;
}

}  // namespace steppe::cli::declared
