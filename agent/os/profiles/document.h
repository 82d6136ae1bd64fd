#pragma once

#include <map>
#include <string>
#include <vector>

#include "agent/schema/profile.pb.h"
#include "init/machine/settings_tree.h"

// Reads a profile: a machine's document with a `profile` block, and without identity, enrollment and disks. Pure.
namespace steppe::profiles {

inline constexpr size_t kLargestProfile = 128 << 10;

struct Content {
  struct Value {
    std::string text;
    std::string shown;  // differs for a secret
    uint32_t line = 1;
  };

  std::string file;
  machine::SettingsTree settings;
  // Has the settings by their keys, and the `profile` block's attributes as "image" or "select.node_pool".
  std::map<std::string, Value> values;

  std::string place_of(const std::string& key) const;  // "web.hcl:12"
};
// Checks only the syntax, so a stored profile stays readable when the rules change.
Result<Content> read_content(const std::string& name, const hcl::Source& source);

struct Document {
  std::string name;
  schema::ProfileVersion version;  // has what the text says
  Content content;
  std::vector<std::string> ignored = {};  // keys of the agent that have no effect
};
// kInvalid names the file and line of each error.
Result<Document> parse_profile(const hcl::Source& source);

// Returns "" if the text has no `profile` block.
std::string name_in(const hcl::Source& source);
std::string with_secrets_hidden(const std::string& text);
// Gives each "(hidden)" the value that it has in `known`.
Result<std::string> with_secrets_restored(const std::string& text, const std::string& known);

}  // namespace steppe::profiles
