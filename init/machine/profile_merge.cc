#include "init/machine/profile_merge.h"

#include <algorithm>
#include <format>

#include "init/base/text.h"

namespace steppe::machine {
namespace {

constexpr const char* kLoopbackOnly = "agent {\n  bind_addr = \"127.0.0.1\"\n}\n";

std::string text_line(std::string_view key, const std::string& value) {
  return value.empty() ? "" : std::format("{} = {}\n", key, hcl_text(value));
}

std::string list_line(std::string_view key, const auto& items, auto text_of) {
  std::string list;
  for (const auto& item : items) list += hcl_text(text_of(item)) + ", ";
  return items.empty() ? "" : std::format("{} = [{}]\n", key, list);
}

// Covers all that kernel arguments and SMBIOS strings can set.
std::string document_of_arguments(const MachineConfig& config) {
  const auto as_address = [](const auto& address) { return address.text(); };
  const Identity& identity = config.identity;
  std::string out = "identity {\n" + text_line("hostname", identity.hostname) + text_line("region", identity.region) +
                    text_line("datacenter", identity.datacenter) + text_line("node_class", identity.node_class) +
                    text_line("node_pool", identity.node_pool) + "}\n";
  out += "join {\n" + list_line("servers", config.join.servers, std::identity()) + "}\n";
  out += "time {\n" + list_line("servers", config.time.servers, std::identity()) + "}\n";
  out += "agent {\n" + config.agent + "\n}\n";

  out += "network {\n" + list_line("dns", config.network.dns, as_address);
  for (size_t number = 0; const network::LinkSettings& link : config.network.links) {
    out += std::format("link \"argument-{}\" {{\ndhcp = {}\n", ++number, link.dhcp);
    out += text_line("name", link.match.name) + list_line("addresses", link.addresses, as_address);
    for (const network::RouteSettings& route : link.routes)
      out += text_line(route.gateway.size == 4 ? "gateway" : "gateway6", route.gateway.text());
    out += "}\n";
  }
  return out + "}\n";
}

Result<SettingsTree> allowed_settings(const std::string& profile) {
  STEPPE_TRY(SettingsTree tree, read_settings({"the profiles' settings", profile}, ""));
  for (const Section section : kSections) {
    if (!profile_may_set(section) && tree.find(section_name(section)) != nullptr)
      return {Code::kInvalid, std::format("a profile cannot set \"{}\"", section_name(section))};
  }
  return tree;
}

}  // namespace

bool profile_may_set(Section section) {
  return section != Section::kIdentity && section != Section::kJoin && section != Section::kDisks;
}

std::string own_settings(const std::vector<Fragment>& fragments, const Merged& merged) {
  SettingsTree all;
  for (const auto& [section, name] : merged.from) {
    const auto has_it = [&](const Fragment& one) { return one.name == name && one.config.given.contains(section); };
    const Fragment& fragment = *std::ranges::find_if(fragments, has_it);
    const std::string text = fragment.text.empty() ? document_of_arguments(fragment.config) : fragment.text;

    // A URL may hold a credential in its query.
    const Result<SettingsTree> tree = read_settings({name, text}, name.substr(0, name.find('?')));
    if (!tree.ok()) return "";
    for (const SettingsTree& block : tree->children) {
      if (block.name == section_name(section)) all.children.push_back(block);
    }
  }
  return write_settings(all, Origins::kAsComments);
}

Result<SettingsTree> settings_with_profile(const std::string& own, const std::string& profile) {
  if (own.empty()) return {Code::kInvalid, "the machine's own configuration has an error: see `steppe machine logs`"};
  STEPPE_TRY(SettingsTree tree, read_settings({"the machine's own settings", own}, ""));
  STEPPE_TRY(const SettingsTree weaker, allowed_settings(profile));
  merge_settings(tree, weaker);

  // An agent block as such would open an API that has no ACLs.
  hcl::Diagnostics ignored;
  if (weaker.find("agent") != nullptr && !opens_api(read_machine_config("own", own, ignored)))
    merge_settings(tree, *read_settings({"default", kLoopbackOnly}, "default"));
  return tree;
}

Result<> add_profile(const std::string& own, const std::string& profile, MachineConfig& config) {
  STEPPE_TRY(const SettingsTree of_profile, allowed_settings(profile));
  if (of_profile.children.empty()) return {};

  STEPPE_TRY(SettingsTree tree, settings_with_profile(own, profile));
  std::erase_if(tree.children, [&](const SettingsTree& block) { return of_profile.find(block.name) == nullptr; });

  hcl::Diagnostics faults;
  const MachineConfig merged = read_machine_config("merged", write_settings(tree), faults);
  // The excerpt is left out, because it may hold a secret.
  if (faults.has_errors())
    return {Code::kInvalid, "the merged configuration has an error: " + faults.list().front().detail};

  for (const Section section : merged.given) take_section(section, merged, config);
  return {};
}

}  // namespace steppe::machine
