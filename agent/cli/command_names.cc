#include "agent/cli/command_names.h"

#include <algorithm>

namespace steppe::cli {
namespace {

// With their subcommands.
constexpr std::string_view kOwnCommands[] = {"address",
                                             "alloc cp",
                                             "alloc debug",
                                             "alloc list",
                                             "alloc port-forward",
                                             "backup",
                                             "channel",
                                             "cluster",
                                             "compose",
                                             "connect",
                                             "container",
                                             "content",
                                             "context",
                                             "health",
                                             "image",
                                             "ingress",
                                             "intention",
                                             "job devices",
                                             "job grant",
                                             "job hold",
                                             "job home",
                                             "job list",
                                             "job redeploy",
                                             "job release",
                                             "log",
                                             "machine",
                                             "netboot",
                                             "node list",
                                             "node orphans",
                                             "node rejoin",
                                             "node replace",
                                             "notify",
                                             "operator cluster",
                                             "operator root keyring recover",
                                             "operator root keyring recovery-key",
                                             "operator snapshot schedule",
                                             "plugin list",
                                             "rollout",
                                             "var patch",
                                             "volume export",
                                             "volume import",
                                             "volume list",
                                             "volume move"};

constexpr std::string_view kRemovalVerbs[] = {"delete", "remove", "rm"};
constexpr std::string_view kDestructiveVerbs[] = {"delete", "deregister", "disable", "down", "drain",
                                                  "prune",  "purge",      "remove",  "stop", "wipe"};

std::string_view group_of_name(std::string_view name) { return name.substr(0, name.rfind(' ') + 1); }
std::string_view verb_of_name(std::string_view name) { return name.substr(name.rfind(' ') + 1); }

}  // namespace

bool is_own_command(std::string_view name) {
  return std::ranges::any_of(kOwnCommands, [&](std::string_view own) {
    return name == own || (name.starts_with(own) && name[own.size()] == ' ');
  });
}

bool names_command(std::string_view typed, std::string_view name) {
  const auto removes = [](std::string_view one) { return std::ranges::contains(kRemovalVerbs, verb_of_name(one)); };
  return typed == name || (removes(typed) && removes(name) && group_of_name(typed) == group_of_name(name));
}

bool is_destructive(std::string_view name) {
  if (name == "cluster apply" || name == "backup restore" || name == "operator snapshot restore") return true;
  return !name.starts_with("context ") && std::ranges::contains(kDestructiveVerbs, verb_of_name(name));
}

}  // namespace steppe::cli
