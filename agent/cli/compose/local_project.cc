#include "agent/cli/compose/local_project.h"

#include <algorithm>
#include <format>

#include "agent/cli/content/folder_archive.h"
#include "agent/cli/core/input_file.h"
#include "agent/model/settings/job_settings.h"
#include "init/base/text.h"
#include "init/io/path_file.h"

namespace steppe::cli {

Result<std::string> ProjectFiles::read(const std::string& path) {
  if (const auto text = in_memory.find(path); text != in_memory.end()) return text->second;
  return read_input_file(path, compose::kMaxFileSize, Input::kBytes);
}

compose::Files::Kind ProjectFiles::kind(const std::string& path) {
  if (in_memory.contains(path)) return Kind::kFile;
  const io::PathKind found = io::kind_of_path(path);
  if (found == io::PathKind::kMissing) return Kind::kMissing;
  if (found != io::PathKind::kDirectory) return Kind::kFile;

  // A folder that only a container's user may read has its data.
  const Result<std::vector<std::string>> names = io::list_path(path);
  const auto is_placeholder = [](const std::string& name) { return name.starts_with(".git") || name == ".keep"; };
  return names.ok() && std::ranges::all_of(*names, is_placeholder) ? Kind::kEmptyFolder : Kind::kFolder;
}

compose::Files::Access ProjectFiles::access(const std::string& path) {
  const Result<std::filesystem::path> real = UploadBounds().resolve(path);
  if (!real.ok() || in_memory.contains(path)) return {};

  const Result<seeds::Access> found = seeds::access_of(*real);
  return found.ok() ? Access{found->mode, found->uid, found->gid} : Access();
}

Result<compose::Project> read_project(const Context& context, const Flags& flags, std::vector<std::string> services) {
  compose::LoadOptions options{.files = flags.list("file"),
                               .env_files = flags.list("env-file"),
                               .profiles = flags.list("profile"),
                               .name = flags.text("p", flags.text("project-name")),
                               .project_directory = flags.text("project-directory"),
                               .environment = context.environment(),
                               .services = std::move(services)};
  STEPPE_TRY(options.working_directory, io::working_directory());
  if (context.command() != "compose logs") std::ranges::copy(flags.list("f"), std::back_inserter(options.files));

  ProjectFiles files;
  return compose::load_project(options, files);
}

Result<compose::TranslateOptions> translate_options(const Flags& flags) {
  STEPPE_TRY(const int64_t instances, flags.count("instances", 0));
  if (flags.given("instances") && instances == 0) return {Code::kInvalid, "-instances must be at least 1"};
  const auto every_node = flags.given("every-node") ? std::optional(flags.on("every-node")) : std::nullopt;
  return compose::TranslateOptions{instances, flags.text("node-pool"), every_node};
}

Result<std::string> project_name(const Context& context, const Flags& flags) {
  if (std::string name = flags.text("p", flags.text("project-name")); !name.empty()) return name;
  STEPPE_TRY(const compose::Project project, read_project(context, flags, flags.words()));
  return project.name;
}

int refuse_project(Context& context, const Error& error) {
  const std::string& message = error.message();
  context.ui().error("Error reading the Compose project:");
  for (const std::string_view line : split(message, '\n')) context.ui().error(printable(line));
  return 1;
}

void tell_notes(Context& context, const compose::Translation& translation) {
  for (const std::string& note : translation.notes) context.ui().warn(printable(note));
  for (const compose::Need& need : translation.needs) context.ui().warn(printable(need.text));
}

void tell_main_notes(Context& context, const compose::Translation& translation) {
  std::set<std::string> idle_keys;
  for (const std::string& note : translation.notes) {
    const auto detail = translation.details.find(note);
    if (detail == translation.details.end()) context.ui().warn(printable(note));
    else if (!detail->second.empty()) idle_keys.insert(detail->second);
  }
  if (!idle_keys.empty())
    context.ui().warn(printable(std::format("These keys have no effect, and -verbose says why: {}",
                                            join({idle_keys.begin(), idle_keys.end()}, ", "))));
}

void tell_losses(Context& context, const std::string& project, const std::vector<std::string>& losses) {
  if (losses.empty()) return;
  context.ui().line(std::format("This takes away from the project {}:", printable(project)));
  for (const std::string& loss : losses) context.ui().line("  " + printable(loss));
}

int end_dry_run(Context& context, const schema::Harms& harms) {
  if (!harms.empty()) context.ui().line(describe_harms(harms));
  context.ui().line("This was a dry run, so nothing was changed");
  return 0;
}

std::string project_path(const std::string& name) { return "/v1/job/" + http::percent_encode(name); }

io::Task<Result<std::optional<schema::Job>>> find_project_job(Context& context, std::string name) {
  STEPPE_CO_TRY(const http::Response answer, co_await context.exchange("GET", project_path(name), {}));
  if (answer.status == 404) co_return std::optional<schema::Job>();
  if (answer.status != 200) co_return refusal(answer);

  schema::Job job;
  STEPPE_CO_TRY_VOID(read_answer(answer.body, &job));
  if (!job.meta().contains(job_settings::kCompose.key)) {
    co_return Error(Code::kExists, std::format("the job \"{}\" was not made from a Compose file: give the project "
                                               "another name with -p, or purge that job",
                                               name));
  }
  co_return std::optional(std::move(job));
}

}  // namespace steppe::cli
