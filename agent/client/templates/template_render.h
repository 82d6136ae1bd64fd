#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "agent/client/context/task_env.h"
#include "agent/client/context/template_rules.h"
#include "agent/client/templates/template_variables.h"
#include "init/base/clock.h"
#include "init/base/result.h"

namespace steppe::client {

struct TemplateSyntax {
  std::string left = "{{", right = "}}";
  bool missing_is_error = false;  // error_on_missing_key
};

// What a template can reach besides its task's environment.
struct TemplateSources {
  // A file that the task sees, by the path that it has there.
  std::function<Result<std::string>(const std::string& path)> file;
  WallTime now;
  const VariableScope* variables = nullptr;  // null: nomadVar and its kin are not defined
  std::vector<std::string> denied_functions = TemplateRules().denied_functions;
};

// Renders a template in Go's language with the functions of consul-template. `env` knows the names of TaskEnv::lookup; a
// missing one is "". A function that nothing here answers is kUnsupported, and named with its line.
Result<std::string> render_template(std::string_view text, const TaskEnv& env, const TemplateSyntax& syntax, const TemplateSources& sources);

// Whether the template names a function that reads files, variables, services, keys or secrets.
bool reads_what_changes(std::string_view text, const TemplateSyntax& syntax);

// KEY=VALUE lines of a rendered template with env = true: blank lines and # comments are skipped, an "export " prefix is
// dropped, values may stand in single or double quotes (JSON's escapes in double ones). The error names the line.
Result<EnvMap> parse_env_file(std::string_view text);

}  // namespace steppe::client
