#include "agent/cli/declared_jobs/projects.h"

#include <algorithm>
#include <filesystem>
#include <format>

#include "agent/cli/compose/build_sources.h"
#include "agent/cli/compose/project_variables.h"
#include "agent/cli/core/shared_flags.h"
#include "agent/cli/declared_base/difference.h"
#include "agent/cli/declared_base/servers.h"
#include "agent/cli/declared_jobs/secret_inputs.h"
#include "agent/compose/changes/written_job.h"
#include "agent/jobspec/parse.h"
#include "agent/lib/content_names/content_names.h"
#include "agent/model/equality.h"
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

// The job names the files of its binds and its secrets by their digests. What a build gives is an input of its own.
void set_project_job(const DeclaredJob& declared, schema::Job job, schema::FolderObject& out) {
  job.set_namespace_(declared.name.space);
  *out.mutable_job() = job;

  BuiltDigests unknown;
  for (const compose::Build& build : declared.builds) unknown[build.name] = "";
  use_built_digests(unknown, job);
  job.clear_ui();
  job.set_node_pool(declared.job.node_pool());  // A project that names none keeps the one that it has.
  (*out.mutable_inputs())["job"] = digest_of({{"", model::encoded(compose::without_server_fields(std::move(job)))}});
}

io::Task<Result<>> submit_project(Session& session, const DeclaredJob& declared,
                                  const schema::JobRegisterRequest& request) {
  schema::FolderObject& object = session.sent.at({"job", declared.name.space, declared.name.id});
  set_project_job(declared, request.job(), object);
  *object.mutable_submission() = request.submission();
  object.set_index(request.job_modify_index());
  return tell_servers(session, {object});
}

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
  if (!declared.options.on("no-build")) declared.builds = draft.builds;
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

io::Task<Result<LaunchPreview>> preview_project(Context& context, const DeclaredJob& declared) {
  ProjectCommand command(context, declared, {});
  co_return co_await command.launch().preview();
}

io::Task<Result<>> check_project(Context& context, const DeclaredJob& declared) {
  ProjectCommand command(context, declared, {});
  STEPPE_CO_TRY_VOID(co_await command.launch().preview());
  co_return co_await command.launch().check();
}

io::Task<Result<>> declare_project(Session& session, DeclaredJob& declared, schema::FolderObject& out) {
  for (const compose::Build& build : declared.builds) {
    STEPPE_CO_TRY((*out.mutable_inputs())["build " + build.service], digest_of_sources(build, declared.root));
  }

  // A preview asks the scheduler about host paths, which it cannot answer before the namespace and the pool exist.
  Result<LaunchPreview> preview = co_await preview_project(session.context, declared);
  if (!preview.ok() && !preview.error().message().contains("is in nonexistent")) co_return preview.error();
  if (preview.ok()) declared.preview = *std::move(preview);
  set_project_job(declared, declared.preview ? declared.preview->job : declared.job, out);

  for (const std::string& source : content_of(out.job())) {
    if (content::is_artifact_source(source)) out.add_brings(source);
  }
  for (const compose::Build& build : declared.builds) out.add_brings(content::pushed_repository(build.name));
  if (!declared.preview) {
    for (const schema::TaskGroup& group : declared.job.task_groups()) {
      for (const schema::Task& task : group.tasks()) {
        for (const schema::TaskArtifact& artifact : task.artifacts()) out.add_brings(artifact.getter_source());
      }
    }
    co_return Result<>();
  }

  out.mutable_submission()->set_source(declared.preview->origin);
  for (const std::string& path : declared.preview->variables) {
    schema::FolderSecret& variable = *out.add_secrets();
    variable.set_namespace_(declared.name.space);
    variable.set_path(path);
    variable.set_is_written(true);
  }
  co_return Result<>();
}

io::Task<Result<>> deploy_project(Session& session, const DeclaredJob& declared) {
  Context& context = session.context;
  const schema::FolderVerdict& verdict = session.verdicts.at({"job", declared.name.space, declared.name.id});
  LaunchScope scope{.keeps_images = true, .expected_index = verdict.index()};
  scope.register_by = std::bind_front(submit_project, std::ref(session), std::cref(declared));
  for (const compose::Build& build : declared.builds) {
    if (verdict.state() != "failed" && !std::ranges::contains(verdict.changed_inputs(), "build " + build.service))
      scope.kept_builds.insert(build.name);
  }

  STEPPE_CO_TRY_VOID(co_await tell_servers(session, std::exchange(session.unsent, {})));
  ProjectCommand command(context, declared, std::move(scope));
  const std::optional<int> ended = co_await command.launch().submit();
  if (ended.value_or(0) != 0) co_return Error(Code::kInvalid, "the project was not deployed, for the reason above");
  co_return Result<>();
}

}  // namespace steppe::cli::declared
