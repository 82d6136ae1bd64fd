#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "init/base/result.h"

namespace steppe::acl {

// What a rule's name is the name of. The names of kCluster are the blocks that hold everywhere: "node", "agent", ...
enum class Area : uint8_t { kNamespace, kVariable, kNodePool, kHostVolume, kCluster };

// A set of endpoint::Capability; of VariableAccess in kVariable, of VolumeAccess in kHostVolume.
using Rights = uint64_t;
template <class... Right>
constexpr Rights rights_of(Right... right) {
  return (Rights{0} | ... | (Rights{1} << static_cast<unsigned>(right)));
}
// One of Nomad's capabilities that no method here asks for. It still lets its holder see the namespace.
inline constexpr Rights kOtherRight = Rights{1} << 62;
// Takes all others of the same name away.
inline constexpr Rights kDeny = Rights{1} << 63;

struct Rule {
  Area area = Area::kNamespace;
  std::string name;  // `*` stands for any text
  std::string path;  // of kVariable, whose name is the namespace; likewise
  Rights rights = 0;
};

inline constexpr size_t kLongestPolicy = size_t{1} << 20;

// The rules of a policy in Nomad's language, as HCL or JSON, with `policy = "read"` and its like spelt out. kInvalid for
// what Nomad refuses too: an unknown block or capability, an expression. Nothing is evaluated, so time and memory are
// linear in the text. An empty text has no rules. `warnings` gets a sentence for each unknown key, which has no effect.
Result<std::vector<Rule>> parse_policy(std::string_view text, std::vector<std::string>* warnings = nullptr);

// For a policy that is to replace the text `stored`: it parses, and has no unknown key that that one lacks.
Result<> check_new_policy(std::string_view text, std::string_view stored);

// The same as the API's RulesJSON: an object for each block, with its `policy` spelt out among its capabilities.
Result<std::string> policy_json(std::string_view text);

}  // namespace steppe::acl
