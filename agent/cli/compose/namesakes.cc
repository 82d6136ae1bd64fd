#include "agent/cli/compose/namesakes.h"

#include <format>

#include "agent/cli/compose/local_project.h"
#include "agent/schema/rpc.pb.h"

namespace steppe::cli {
namespace {

io::Task<Result<compose::Origin>> origin_of_job(Context& context, const schema::Job& job) {
  http::Query query;
  query.add("version", std::to_string(job.version()));
  STEPPE_CO_TRY(const http::Response answer,
                co_await context.exchange("GET", project_path(job.id()) + "/submission", std::move(query)));
  if (answer.status == 404) co_return compose::Origin();
  if (answer.status != 200) co_return refusal(answer);

  schema::JobSubmission file;
  STEPPE_CO_TRY_VOID(read_answer(answer.body, &file));
  co_return compose::Origin::of_source(file.source());
}

}  // namespace

compose::Origin origin_of(const compose::Project& project) {
  return compose::Origin::of_folder(project.directory, project.is_named_by_folder);
}

schema::Harm namesake_harm(const Context& context, const std::string& project, const std::string& doubt) {
  const std::string& space = context.options().space;
  return schema::make_harm(schema::HarmKind::kReplaceProject,
                           std::format("{}/{}", space.empty() ? "default" : space, project),
                           compose::namesake_harm_text(project, doubt));
}

io::Task<Result<schema::Harms>> namesake_harms(Context& context, const compose::Project& project,
                                               const schema::Job& job, compose::ProjectChange change) {
  compose::ServiceImages in_file;
  for (const compose::Node& service : project.root.find("services")->items)
    in_file[compose::task_name(service.key)] = service.text_at("image");

  STEPPE_CO_TRY(const compose::Origin of_job, co_await origin_of_job(context, job));
  const compose::Likeness likeness = compose::likeness_of(origin_of(project), in_file, of_job, job);
  const std::string doubt = compose::namesake_doubt(likeness, change);
  co_return doubt.empty() ? schema::Harms() : schema::Harms{namesake_harm(context, job.id(), doubt)};
}

io::Task<Result<>> refuse_other_project(Context& context, const Flags& flags, const schema::Job& job) {
  if (flags.given("p") || flags.given("project-name")) co_return Result<>();

  STEPPE_CO_TRY(const compose::Project project, read_project(context, flags, flags.words()));
  STEPPE_CO_TRY(schema::Harms harms, co_await namesake_harms(context, project, job, compose::ProjectChange::kStop));
  co_return co_await agree_to(context, std::move(harms));
}

}  // namespace steppe::cli
