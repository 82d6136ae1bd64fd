#pragma once

#include <functional>
#include <optional>
#include <set>
#include <string>

#include "agent/client/context/task_env.h"
#include "agent/model/interpolate.h"
#include "init/hcl/eval.h"

namespace steppe::client {

// Evaluates the strings of one driver's `config` as HCL templates, with the functions that Nomad's client has. What
// cannot be evaluated stays as text, because it may be meant for a shell. All strings share one budget. Pure.
class ConfigExpressions {
 public:
  // `names` lists all that `lookup` knows. It is called only if a string has more than plain names.
  ConfigExpressions(model::TokenLookup lookup, std::function<EnvMap()> names)
      : lookup_(std::move(lookup)), names_(std::move(names)) {}

  std::string expand(std::string_view text);
  // The names of the node's or of Nomad's own variables that expand() has not found, such as "meta.rack".
  const std::set<std::string>& unknown_names() const { return unknown_names_; }

 private:
  std::optional<std::string> evaluate(std::string_view text);
  size_t expand_one(std::string_view text, std::string& out);

  model::TokenLookup lookup_;
  std::function<EnvMap()> names_;
  std::optional<hcl::Scope> scope_;
  std::set<std::string> unknown_names_;
  hcl::Budget budget_{100'000, 4 << 20};
};

}  // namespace steppe::client
