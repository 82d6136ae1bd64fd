#include "agent/compose/service.h"

#include <algorithm>
#include <filesystem>
#include <format>

namespace steppe::compose {

std::string task_name(std::string_view service) {
  std::string out(service);
  std::ranges::replace(out, '.', '-');
  return out;
}

Service::Service(const Node& definition, std::string group_name)
    : node(definition), name(task_name(definition.key)), group(std::move(group_name)), task("task " + hcl_text(name)) {}

std::string Service::store(std::string_view hint, std::string value) {
  std::string base(hint);
  std::ranges::replace_if(base, [](unsigned char c) { return c > 127 || std::isalnum(c) == 0; }, '_');
  if (base.empty() || std::isdigit(static_cast<unsigned char>(base[0])) != 0) base.insert(0, "_");

  std::string item = base;
  for (size_t number = items.size() + 1; items.contains(item); ++number) item = std::format("{}_{}", base, number);
  items[item] = std::move(value);
  const auto renamed = item_names.find(item);
  return renamed == item_names.end() ? item : renamed->second;
}

std::string Service::config_value(const Node& value, std::string_view hint) {
  if (!value.is_private || value.text.empty()) return hcl_config_text(value.text);
  reads_secret_block = true;
  return std::format("\"${{secret.compose.{}}}\"", store(hint, value.text));
}

void Translator::index_declarations() {
  for (const Node& section : project.root.items) {
    if (!section.is_map() || section.key == "container_name") continue;
    for (const Node& entry : section.items) declarations.emplace(std::pair(section.key, entry.key), &entry);
  }
  for (const Node& service : project.root.find("services")->items)
    declarations.try_emplace({"container_name", service.text_at("container_name")}, &service);
}

const Node* Translator::declared(std::string_view section, std::string_view name) const {
  const auto found = declarations.find({std::string(section), std::string(name)});
  return found == declarations.end() ? nullptr : found->second;
}

const Node* Translator::service_named(std::string_view name) const {
  if (name.starts_with("service:")) name.remove_prefix(8);
  return name.starts_with("container:") ? declared("container_name", name.substr(10)) : declared("services", name);
}

std::string Translator::relative(const std::string& path) const {
  const std::string text = std::filesystem::path(path).lexically_relative(project.directory).string();
  if (text == "." || text == "..") return text + "/";
  return text.starts_with("../") ? text : "./" + text;
}

bool Translator::may_copy(const Node& at, const Node& copied) {
  if (!budget.spend(at, 0).ok()) return false;

  const Result<> spent = budget.spend(at, copied);
  if (!spent.ok()) report.refusals.push_back(spent.error().message());
  return spent.ok();
}

void Translator::need(Service& service, const Node& at, Permission permission) {
  const bool for_paths = permission == Permission::kHostPaths;
  const std::string attribute = std::format("${{attr.driver.docker.{}.enabled}}", for_paths ? "volumes" : "privileged");
  out.needs.push_back(
      {attribute, at.say(std::format("needs a node whose plugin \"docker\" has {}",
                                     for_paths ? "volumes { enabled = true }" : "allow_privileged = true"))});
  if (service.permissions.insert(permission).second)
    service.more.emplace_back("constraint").set("attribute", "\"" + attribute + "\"").set_text("value", "true");
}

}  // namespace steppe::compose
