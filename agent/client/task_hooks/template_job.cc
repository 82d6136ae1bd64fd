#include "agent/client/task_hooks/template_job.h"

#include <algorithm>

#include "agent/schema/alloc.pb.h"
#include "agent/schema/node.pb.h"
#include "init/io/path_file.h"

namespace steppe::client {
namespace {

size_t hash_of_file(const Result<std::string>& content) {
  return content.ok() ? std::hash<std::string>()(*content) : static_cast<size_t>(content.error().code());
}

Result<std::string> source_text(const TemplateJob& job, const TaskEnv& env) {
  const std::string& source = job.entry.source_path();
  if (const std::string path = env.replace(source); job.rules.host_files && path.starts_with('/'))
    return job.files.read(path);

  const TaskFile file = job.input.locate(source);
  return file.path.empty() ? job.entry.embedded_tmpl() : job.files.read(file);
}

}  // namespace

TemplateSyntax syntax_of(const schema::Template& entry) {
  TemplateSyntax syntax{.missing_is_error = entry.err_missing_key()};
  if (!entry.left_delim().empty()) syntax.left = entry.left_delim();
  if (!entry.right_delim().empty()) syntax.right = entry.right_delim();
  return syntax;
}

std::optional<std::string> meta_value(const schema::Node& node, const std::string& key) {
  const auto found = node.meta().find(key);
  return found == node.meta().end() ? std::nullopt : std::optional(found->second);
}

TemplateFiles::TemplateFiles(const TaskInput& input, const TemplateRules& rules)
    : root_(std::make_shared<const kernel::Beneath>(input.directory->root())),
      task_(input.name()),
      shared_path_(input.directory->shared_path() + "/"),
      own_path_(input.directory->task_path(task_) + "/"),
      host_files_(rules.host_files) {}

Result<std::string> TemplateFiles::read(const TaskFile& file) const {
  STEPPE_TRY(const kernel::Beneath tree, root_->sub(file.directory));
  return tree.read(file.path, kLargestTemplate);
}

Result<std::string> TemplateFiles::read_own(std::string_view path) const {
  std::string_view directory = task_;
  const std::pair<std::string_view, std::string_view> prefixes[] = {
      {shared_path_, "alloc"}, {own_path_, task_}, {"/alloc/", "alloc"}};
  for (const auto& [prefix, holder] : prefixes) {
    if (!path.starts_with(prefix)) continue;
    path.remove_prefix(prefix.size());
    directory = holder;
    break;
  }

  path.remove_prefix(std::min(path.find_first_not_of('/'), path.size()));
  return read(without_dots({std::string(directory), std::string(path)}));
}

Result<std::string> TemplateFiles::read(const std::string& path) const {
  Result<std::string> own = read_own(path);
  const bool of_host =
      !own.ok() && host_files_ && path.starts_with('/') && io::kind_of_path(path) == io::PathKind::kFile;
  return of_host ? io::read_path(path, kLargestTemplate) : own;
}

bool TemplateFiles::differ(const std::map<std::string, size_t>& hashes) const {
  return std::ranges::any_of(hashes,
                             [this](const auto& file) { return hash_of_file(read(file.first)) != file.second; });
}

Rendered TemplateJob::run() const {
  const TaskEnv env = input.env();
  const Result<std::string> source = source_text(*this, env);
  if (!source.ok()) return {source.error()};

  Rendered out;
  const VariableScope scope{*known, out.reads, input.alloc->namespace_(), input.region, input.node->name()};
  const auto noted_file = [&](const std::string& path) {
    Result<std::string> content = files.read(path);
    out.reads.files[path] = hash_of_file(content);
    return content;
  };
  out.text = render_template(*source, env, syntax_of(entry), {noted_file, now, &scope, rules.denied_functions});
  for (auto& [key, value] : out.reads.node_meta) value = meta_value(*input.node, key);

  if (out.text.ok() && entry.envvars()) {
    Result<EnvMap> parsed = parse_env_file(*out.text);
    if (parsed.ok()) out.env = *std::move(parsed);
    else out.text = parsed.error();
  }

  const schema::Task& task = *input.task;
  const bool has_secrets = !known->by_key.empty() || !task.identities().empty() || task.identity().env() ||
                           task.has_vault() || input.hook_env.variables.contains("CONSUL_HTTP_TOKEN");
  if (!out.text.ok() && has_secrets)
    out.text = Error(out.text.error().code(), without_secrets(out.text.error().message(), *source, *known));
  return out;
}

}  // namespace steppe::client
