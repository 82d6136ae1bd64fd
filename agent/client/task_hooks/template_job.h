#pragma once

#include <map>
#include <memory>
#include <string>

#include "agent/client/context/template_rules.h"
#include "agent/client/hooks/task_input.h"
#include "agent/client/templates/template_render.h"
#include "agent/schema/job.pb.h"

// The part of rendering that reads files, and so blocks. It owns what it uses: a file may be on a share that hangs.
namespace steppe::client {

inline constexpr Bytes kLargestTemplate = Bytes::mib(4);

TemplateSyntax syntax_of(const schema::Template& entry);

std::optional<std::string> meta_value(const schema::Node& node, const std::string& key);

// The files that a task's templates may read: by the paths that the task has for its directories, or by those of the host.
class TemplateFiles {
 public:
  TemplateFiles(const TaskInput& input, const TemplateRules& rules);

  Result<std::string> read(const std::string& path) const;
  Result<std::string> read(const TaskFile& file) const;
  // Whether one of VariableReads::files is different now.
  bool differ(const std::map<std::string, size_t>& hashes) const;

 private:
  Result<std::string> read_own(std::string_view path) const;

  std::shared_ptr<const kernel::Beneath> root_;
  std::string task_, shared_path_, own_path_;
  bool host_files_;
};

struct Rendered {
  Result<std::string> text;  // counts only when nothing that it read was unknown or missing
  EnvMap env = {};  // with env = true
  VariableReads reads = {};
};

// One rendering of one template, with what the task knows.
struct TemplateJob {
  schema::Template entry;
  TaskInput input;
  TemplateRules rules;
  TemplateFiles files;
  std::shared_ptr<const KnownVariables> known;
  WallTime now;

  Rendered run() const;
};

}  // namespace steppe::client
