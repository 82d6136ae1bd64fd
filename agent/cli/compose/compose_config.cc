// `compose config` and `compose convert`, which print the project as a Compose file and as a job file.
#include <algorithm>
#include <format>
#include <set>

#include "agent/cli/compose/commands.h"
#include "agent/cli/compose/local_project.h"
#include "agent/cli/compose/project_storage.h"
#include "agent/cli/compose/resolved_file.h"
#include "agent/model/advice/command_line.h"
#include "agent/schema/compose.pb.h"
#include "init/io/path_file.h"

namespace steppe::cli {
namespace {

// A deployed project must keep its volumes.
io::Task<Result<>> read_deployed_project(Context& context, std::string name, compose::TranslateOptions& options) {
  const Result<std::optional<schema::Job>> job = co_await find_project_job(context, name);
  if (!job.ok()) {
    context.ui().warn(
        "The cluster did not tell of this project, so this is the job of a new one. The binds of a deployed project "
        "may be in other volumes");
    co_return Result<>();
  }

  STEPPE_CO_TRY_VOID(co_await read_recorded_options(context, name, *job, options));
  for (const auto& [place, upload] : options.storage.uploads) {
    if (upload.is_writable)
      context.ui().warn(printable(std::format(
          "Running this job drops what {} has written to its uploaded files. `compose up` keeps it", place.first)));
  }
  co_return Result<>();
}

// Returns nothing if no flag asks for a list.
std::optional<std::set<std::string>> listed_names(const Flags& flags, const compose::Project& project) {
  std::set<std::string> names;
  for (const char* key : {"services", "volumes", "networks"}) {
    if (!flags.on(key)) continue;

    const compose::Node* section = project.root.find(key);
    for (size_t i = 0; section != nullptr && i < section->items.size(); ++i) names.insert(section->items[i].key);
    return names;
  }
  if (!flags.on("images")) return std::nullopt;

  for (const compose::Node& service : project.root.find("services")->items)
    names.insert(service.text_at("image").empty() ? project.name + "-" + service.key : service.text_at("image"));
  return names;
}

Result<> print_config(Context& context, const Flags& flags, compose::Project project) {
  compose::Node& services = *project.root.find("services");
  for (const std::string& name : flags.words()) {
    if (services.find(name) == nullptr)
      return {Code::kNotFound, std::format("the project has no service \"{}\"", printable(name))};
  }
  if (!flags.words().empty())
    std::erase_if(services.items,
                  [&](const compose::Node& one) { return !std::ranges::contains(flags.words(), one.key); });
  if (flags.on("q") || flags.on("quiet")) return {};

  std::string text;
  if (const auto names = listed_names(flags, project)) {
    for (const std::string& name : *names) text += name + "\n";
  } else {
    text = flags.text("format") == "json" ? project_as_json(project) : project_as_yaml(project);
  }

  const std::string path = flags.text("o", flags.text("output"));
  if (path.empty()) {
    context.ui().document(text);
    return {};
  }
  return io::kind_of_path(path) == io::PathKind::kMissing ? io::create_path(path, text, io::Readers::kOwner)
                                                          : io::overwrite_path(path, text);
}

}  // namespace

io::Task<int> compose_config(Context& context, const Flags& flags) {
  const std::string format = flags.text("format", "yaml");
  if (format != "yaml" && format != "json") co_return misused(context, "-format takes yaml or json");
  const Result<compose::Project> project = read_project(context, flags, flags.words());
  if (!project.ok()) co_return refuse_project(context, project.error());

  for (const std::string& note : project->notes) context.ui().warn(printable(note));
  if (const Result<> printed = print_config(context, flags, *project); !printed.ok())
    co_return fail(context, "printing the project", printed.error());

  ProjectFiles files;
  const Result<compose::Translation> translation = compose::translate(*project, {}, files);
  co_return translation.ok() ? 0 : refuse_project(context, translation.error());
}

io::Task<int> compose_convert(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, "This command takes no arguments: name the file with -f");
  Result<compose::TranslateOptions> options = translate_options(flags);
  if (!options.ok()) co_return misused(context, options.error().message());
  const Result<compose::Project> project = read_project(context, flags);
  if (!project.ok()) co_return refuse_project(context, project.error());
  const Result<> read = co_await read_deployed_project(context, project->name, *options);
  if (!read.ok()) co_return fail(context, "reading the deployed project", read.error());

  ProjectFiles files;
  const Result<compose::Translation> translation = compose::translate(*project, *options, files);
  if (!translation.ok()) co_return refuse_project(context, translation.error());
  tell_notes(context, *translation);

  schema::ComposeConvertReply reply;
  for (const auto& [path, items] : translation->variables) {
    schema::ComposeVariable& variable = *reply.add_variables();
    variable.set_path(path);
    variable.mutable_items()->insert(items.begin(), items.end());
    if (!flags.on("variables"))
      context.ui().warn(std::format("The job reads the variable {}, which -variables prints", path));
  }
  if (flags.on("variables")) co_return print_json(context, reply, "variables");

  for (const compose::Build& build : translation->builds)
    context.ui().warn(std::format(
        "The job needs the image {}: build it, and run {}", build.name,
        CommandLine("container image push").in(flags.text("namespace")).operand(build.name).quoted(context.program())));
  context.ui().document(translation->job_text);
  co_return 0;
}

}  // namespace steppe::cli
