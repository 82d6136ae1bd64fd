#include "agent/endpoint/denial.h"

#include <algorithm>
#include <cctype>
#include <format>
#include <optional>
#include <utility>
#include <vector>

#include "init/base/assert.h"
#include "init/base/text.h"

namespace steppe::endpoint {
namespace {

constexpr size_t kMaxEchoedBytes = 256;

std::string echoed(std::string_view name) { return to_utf8(name.substr(0, kMaxEchoedBytes)); }

std::string rule_of_capability(Capability capability, std::string_view space) {
  const std::string_view name = capability_name(capability);
  if (namespaced(capability)) return std::format(R"(namespace "{}" {{ capabilities = ["{}"] }})", space, name);

  const std::string_view block = name.substr(0, name.find(':')), word = name.substr(block.size() + 1);
  if (block == "node_pool") return lack_of_pool(capability, "*").rule;
  if (word.contains('-')) return std::format(R"({} {{ capabilities = ["{}"] }})", block, word);
  return std::format(R"({} {{ policy = "{}" }})", block, word);
}

}  // namespace

Lack lack_of(CapabilitySet any_of, std::string_view space) {
  std::vector<std::string> names;
  std::optional<Capability> first;
  for (uint8_t number = 0; number < std::to_underlying(Capability::kAnyToken); ++number) {
    const auto capability = static_cast<Capability>(number);
    if (!any_of.has(capability)) continue;
    names.emplace_back(capability_name(capability));
    if (!first) first = capability;
  }
  if (!first) return {};

  std::string right = "the capability " + join(names, " or ");
  const bool is_named = !space.empty() && space != "*";
  if (namespaced(*first) && is_named) right += std::format(" in namespace \"{}\"", echoed(space));
  else if (namespaced(*first)) right += space.empty() ? " in the namespace concerned" : " in any namespace";
  return {std::move(right), rule_of_capability(*first, is_named ? echoed(space) : "NAME")};
}

Lack lack_of_variable(VariableAccess access, std::string_view space, std::string_view path) {
  constexpr std::string_view kWords[] = {"list", "read", "write", "destroy"};
  const std::string_view word = kWords[std::to_underlying(access)];
  return {std::format(R"(the capability {} for the variable {} in namespace "{}")", word, echoed(path), echoed(space)),
          std::format(R"(namespace "{}" {{ variables {{ path "{}" {{ capabilities = ["{}"] }} }} }})", echoed(space),
                      echoed(path), word)};
}

Lack lack_of_key(VariableAccess access, std::string_view key) {
  return lack_of_variable(access, "default", std::format("kv:{}", key));
}

Lack lack_of_host_volume(VolumeAccess access, std::string_view name) {
  // A rule's label has only letters, digits, "-", "_" and "*".
  std::string label = echoed(name);
  const auto is_special = [](unsigned char c) { return std::isalnum(c) == 0 && c != '-' && c != '_'; };
  std::ranges::replace_if(label, is_special, '*');

  const bool writes = access == VolumeAccess::kReadWrite;
  return {std::format("the capability {} for the host volume {}", writes ? "mount-readwrite" : "mount-readonly",
                      echoed(name)),
          std::format(R"(host_volume "{}" {{ policy = "{}" }})", label, writes ? "write" : "read")};
}

Lack lack_of_pool(Capability capability, std::string_view pool) {
  const std::string_view name = capability_name(capability);
  STEPPE_ASSERT(name.starts_with("node_pool:"));
  const std::string_view word = name.substr(name.find(':') + 1);
  return {std::format("the capability {} for the node pool {}", word, echoed(pool)),
          std::format(R"(node_pool "{}" {{ capabilities = ["{}"] }})", echoed(pool), word)};
}

Failure denied(const Identity& who, std::span<const Lack> lacks) {
  std::vector<std::string> rights, rules;
  for (const Lack& lack : lacks) {
    if (lack.rule.empty()) return needs_management(who);
    if (std::ranges::contains(rules, lack.rule)) continue;
    rights.push_back(lack.right);
    rules.push_back(lack.rule);
  }
  return denied_because(
      who, std::format("the token lacks {}. A policy gives that with: {}", join(rights, ", and "), join(rules, " ")));
}

Failure denied(const Identity& who, const Lack& lack) { return denied(who, std::span(&lack, 1)); }

Failure denied_because(const Identity& who, std::string_view reason) {
  if (who.accessor().empty() && who.workload() == nullptr) return permission_denied();
  return {403, Code::kDenied, std::format("Permission denied: {}", reason)};
}

Failure needs_management(const Identity& who) { return denied_because(who, "this needs a management token"); }

}  // namespace steppe::endpoint
