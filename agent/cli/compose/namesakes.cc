#include "agent/cli/compose/namesakes.h"

#include <format>
#include <map>

#include "agent/cli/compose/local_project.h"
#include "agent/model/advice/command_line.h"
#include "agent/model/groups/service_state.h"
#include "agent/model/pinned_image.h"
#include "agent/schema/rpc.pb.h"
#include "init/base/text.h"

namespace steppe::cli {
namespace {

constexpr std::string_view kFolderComment = "# Made from the Compose project in ";

std::string folder_as_stored(const compose::Project& project) {
  std::string folder = to_utf8(project.directory);
  std::erase_if(folder, [](unsigned char c) { return c < ' '; });
  return folder;
}

std::string image_without_tag(std::string_view image) {
  const std::string name = model::without_digest(image);
  return name.substr(0, name.find(':', name.rfind('/') + 1));
}

// Empty if the job's file does not name it, as after `job run` or the web UI.
io::Task<Result<std::string>> folder_of_job(Context& context, const schema::Job& job) {
  http::Query query;
  query.add("version", std::to_string(job.version()));
  STEPPE_CO_TRY(const http::Response answer,
                co_await context.exchange("GET", project_path(job.id()) + "/submission", std::move(query)));
  if (answer.status == 404) co_return std::string();
  if (answer.status != 200) co_return refusal(answer);

  schema::JobSubmission file;
  STEPPE_CO_TRY_VOID(read_answer(answer.body, &file));
  const std::string line = file.source().substr(0, file.source().find('\n'));
  co_return line.starts_with(kFolderComment) ? line.substr(kFolderComment.size()) : std::string();
}

}  // namespace

std::string folder_comment(const compose::Project& project) {
  return std::format("{}{}\n", kFolderComment, folder_as_stored(project));
}

io::Task<Result<Likeness>> compare_with_job(Context& context, const compose::Project& project, const schema::Job& job) {
  Likeness out{.is_named_by_folder = project.is_named_by_folder};
  STEPPE_CO_TRY(out.job_folder, co_await folder_of_job(context, job));
  if (!out.job_folder.empty())
    out.folder = out.job_folder == folder_as_stored(project) ? Likeness::Folder::kSame : Likeness::Folder::kOther;

  std::map<std::string, std::string> images;  // by task
  for (const schema::TaskGroup& group : job.task_groups()) {
    if (model::is_one_off(group)) continue;
    for (const schema::Task& task : group.tasks()) images[task.name()] = image_without_tag(model::image_of(task));
  }

  for (const compose::Node& service : project.root.find("services")->items) {
    const auto image = images.extract(compose::task_name(service.key));
    (image ? out.shared : out.only_in_file).push_back(service.key);
    if (!image || image.mapped().starts_with("steppe.internal/")) continue;
    if (image.mapped() != image_without_tag(service.text_at("image"))) out.with_other_image.push_back(service.key);
  }
  for (const auto& [name, image] : images) out.only_in_job.push_back(name);
  co_return out;
}

std::string namesake_doubt(const Likeness& likeness, ProjectChange change) {
  const std::string missing = join(likeness.only_in_job, ", ");
  if (likeness.shared.empty() && !missing.empty())
    return std::format("this file has none of its services ({})", missing);
  if (!likeness.is_named_by_folder || likeness.folder == Likeness::Folder::kSame) return "";

  // A colleague's checkout is another folder too, and may add or remove services.
  const bool is_elsewhere = likeness.folder == Likeness::Folder::kOther;
  const bool has_own_services =
      !missing.empty() && (!likeness.only_in_file.empty() || !likeness.with_other_image.empty());
  std::string origin = "it was deployed from " + likeness.job_folder;
  if (change == ProjectChange::kReplace)
    return is_elsewhere && has_own_services ? std::format("{}, with other services ({})", origin, missing) : "";

  if (!missing.empty()) return std::format("this file lacks some of its services ({})", missing);
  if (!likeness.with_other_image.empty()) return "it has another image for " + join(likeness.with_other_image, ", ");
  if (is_elsewhere && (change == ProjectChange::kDeleteVolumes || !likeness.only_in_file.empty())) return origin;
  return "";
}

io::Task<Result<>> refuse_namesake(Context& context, const compose::Project& project, const schema::Job& running) {
  STEPPE_CO_TRY(const Likeness likeness, co_await compare_with_job(context, project, running));
  const std::string doubt = namesake_doubt(likeness, ProjectChange::kReplace);
  if (doubt.empty() && likeness.is_named_by_folder && likeness.folder == Likeness::Folder::kOther) {
    context.ui().warn(printable(
        std::format("This updates the project {} that was deployed from {}", running.id(), likeness.job_folder)));
  }
  if (doubt.empty()) co_return Result<>();

  CommandLine command(likeness.shared.empty() ? "compose down" : "compose up");
  command.in(running.namespace_()).option("-p", running.id());
  co_return Error(Code::kExists, std::format("a project named {} runs already, and {}. Give this one another name with "
                                             "-p. If both are the same project, run {}{}",
                                             running.id(), printable(doubt), command.quoted(context.program()),
                                             likeness.shared.empty() ? " first" : ""));
}

io::Task<Result<>> refuse_other_project(Context& context, const Flags& flags, const schema::Job& job) {
  if (flags.given("p") || flags.given("project-name")) co_return Result<>();

  STEPPE_CO_TRY(const compose::Project project, read_project(context, flags, flags.words()));
  STEPPE_CO_TRY(const Likeness likeness, co_await compare_with_job(context, project, job));
  const std::string doubt = namesake_doubt(likeness, ProjectChange::kStop);
  if (doubt.empty()) co_return Result<>();
  co_return Error(Code::kExists,
                  std::format("the cluster's project {0} may be another one of that name: {1}. If you do "
                              "mean it, add -p {0}",
                              job.id(), printable(doubt)));
}

}  // namespace steppe::cli
