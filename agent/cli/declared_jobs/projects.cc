#include "agent/cli/declared_jobs/projects.h"

#include <filesystem>
#include <format>

#include "agent/cli/compose/project_variables.h"
#include "agent/cli/core/shared_flags.h"
#include "agent/cli/declared_jobs/job_comparison.h"
#include "agent/cli/declared_jobs/secret_inputs.h"
#include "agent/jobspec/parse.h"
#include "agent/model/update_kind.h"
#include "init/base/saved_text.h"
#include "init/base/text.h"

namespace steppe::cli::declared {
namespace {

std::string env_file_of(const Inputs& values) {
  std::string text;
  for (const auto& [name, value] : values) text += compose::env_line(name, value);
  return text;
}

// `compose up` acts in its context's namespace.
class ProjectCommand {
 public:
  ProjectCommand(Context& context, const DeclaredJob& declared, LaunchScope scope)
      : context_(context),
        own_space_(context.options().space),
        flags_(declared.options),
        launch_(context, flags_, declared.project, std::move(scope), declared.project_files) {
    context_.set_namespace(declared.name.space);
  }
  ~ProjectCommand() { context_.set_namespace(std::move(own_space_)); }
  ProjectCommand(const ProjectCommand&) = delete;
  ProjectCommand& operator=(const ProjectCommand&) = delete;

  ProjectLaunch& launch() { return launch_; }

 private:
  Context& context_;
  std::string own_space_;
  Flags flags_;
  ProjectLaunch launch_;
};

}  // namespace

std::vector<Spec> project_options() {
  return with({{"file", kList},
               {"env-file", kList},
               {"profile", kList},
               {"instances", kText},
               {"node-pool", kText},
               {"every-node", kSwitch},
               {"no-build", kSwitch},
               kUploadOutside},
              storage_flags());
}

Result<> parse_project(const Environment& environment, DeclaredJob& declared) {
  const std::filesystem::path file =
      std::filesystem::path(declared.root.empty() ? "/nonexistent" : declared.root) / declared.path;
  const std::string env_path = file.parent_path() / ".env", place = declared.path.substr(0, declared.path.rfind('/'));
  ProjectFiles& files = declared.project_files;
  files.in_memory = {{file.string(), declared.text}};
  if (!declared.secrets.empty()) {
    STEPPE_TRY(const std::string own, files.is_file(env_path) ? files.read(env_path) : Result<std::string>(""));
    // The first copy is for the file's lines to use, and the second overrides them.
    const std::string secrets = env_file_of(declared.secrets);
    STEPPE_TRY(const std::string plain, decode_text(env_path, own));
    files.in_memory[env_path] = plain.empty() ? secrets : std::format("{0}{1}\n{0}", secrets, plain);
  }

  compose::LoadOptions load{.working_directory = file.parent_path(),
                            .files = declared.options.list("file"),
                            .env_files = declared.options.list("env-file"),
                            .profiles = declared.options.list("profile")};
  if (environment.contains("HOME")) load.environment["HOME"] = environment.at("HOME");  // for binds below ~
  STEPPE_TRY(declared.project, compose::load_project(load, files).wrap(place));
  declared.project.is_named_by_folder = false;  // Each checkout has another path.

  // A checkout lacks the .env that git ignores, and would deploy empty passwords.
  for (const std::string& note : declared.project.notes) {
    if (!note.ends_with("is not set, so it is empty")) continue;
    return {Code::kInvalid,
            std::format("{}: {}: give it a default, set it in .env, or name it in secret_inputs", place, note)};
  }

  STEPPE_TRY(const compose::TranslateOptions options, translate_options(declared.options).wrap(place));
  STEPPE_TRY(const compose::Translation draft, compose::translate(declared.project, options, files).wrap(place));
  STEPPE_TRY(declared.job, jobspec::parse(declared.path, draft.job_text, {}));
  declared.warnings = join(declared.project.notes, "\n");
  return {};
}

io::Task<Result<ProjectSource>> fetch_project_source(Context& context, JobName name) {
  STEPPE_CO_TRY(Inputs items, co_await read_items(context, source_route(http::percent_encode(name.id)), name.space));
  const compose::Variables none;
  STEPPE_CO_TRY(const compose::EnvFile file, compose::parse_env_file(".env", items["Env"], compose::lookup_in(none),
                                                                     compose::EnvFormat::kInterpolated));

  ProjectSource source{.text = items["Compose"]};
  for (const compose::EnvEntry& entry : file.entries) source.env[entry.name] = entry.value;
  co_return source;
}

io::Task<Result<LaunchPreview>> preview_project(Context& context, const DeclaredJob& declared, NodeCheck check) {
  ProjectCommand command(context, declared, {});
  STEPPE_CO_TRY(LaunchPreview preview, co_await command.launch().preview());
  if (check == NodeCheck::kRequire) STEPPE_CO_TRY_VOID(co_await command.launch().check());

  preview.job.set_namespace_(declared.name.space);
  co_return preview;
}

io::Task<Result<>> deploy_project(Context& context, const DeclaredJob& declared, uint64_t index) {
  LaunchScope scope{.keeps_images = true, .expected_index = index};
  scope.adjust_job = [&declared](schema::Job& job) {
    if (!declared.stored) return;
    keep_digests(*declared.stored, job);
    for (schema::TaskGroup& group : *job.mutable_task_groups()) {
      const schema::TaskGroup* planned = model::find_group(declared.job, group.name());
      if (planned != nullptr && planned->has_count()) group.set_count(planned->count());
    }
  };

  ProjectCommand command(context, declared, std::move(scope));
  const std::optional<int> ended = co_await command.launch().submit();
  if (ended.value_or(0) != 0) co_return Error(Code::kInvalid, "the project was not deployed, for the reason above");
  co_return Result<>();
}

}  // namespace steppe::cli::declared
