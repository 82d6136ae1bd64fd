#include "agent/main/compose_endpoint.h"

#include "agent/compose/changes/plan.h"
#include "agent/compose/changes/services.h"
#include "agent/compose/pasted_file.h"
#include "agent/compose/recorded_options.h"
#include "agent/jobspec/parse.h"
#include "agent/schema/compose.pb.h"

namespace steppe::agent {
namespace {

// The request's job is compared group by group.
constexpr int kMaxComparedGroups = 1000;

Result<> convert_and_plan(const schema::ComposeConvertRequest& request, schema::ComposeConvertReply& reply) {
  if (request.job().task_groups_size() > kMaxComparedGroups) return {Code::kInvalid, "the job has too many groups"};

  schema::HomeListReply homes;
  *homes.mutable_homes() = request.homes();
  compose::TranslateOptions options{.description = request.job().ui().description()};
  compose::take_recorded_options(request.name(), request.job().id().empty() ? nullptr : &request.job(), homes, options);
  STEPPE_TRY(const compose::Translation done,
             compose::translate_pasted({request.compose(), request.env(), request.name()}, options));
  STEPPE_TRY(schema::Job job, jobspec::parse("compose.nomad.hcl", done.job_text, {}));
  compose::add_type_and_counts(job);

  reply.set_name(job.id());
  reply.set_job_hcl(done.job_text);
  reply.mutable_notes()->Add(done.notes.begin(), done.notes.end());
  for (const std::string& note : compose::notes_of_update(request.job(), job)) reply.add_notes(note);
  for (const std::string& loss : compose::losses_of_update(request.job(), job)) reply.add_losses(loss);
  for (const auto& [path, items] : done.variables) {
    schema::ComposeVariable& variable = *reply.add_variables();
    variable.set_path(path);
    variable.mutable_items()->insert(items.begin(), items.end());
  }
  return {};
}

io::Task<endpoint::Outcome<>> convert_compose(io::Loop& loop, io::Permits& parsing,
                                              const schema::ComposeConvertRequest& request,
                                              schema::ComposeConvertReply& reply) {
  auto work = [&] { return convert_and_plan(request, reply); };
  const Result<io::Permits::Held> turn = co_await parsing.take();
  const Result<> done = co_await io::run_blocking(loop, std::move(work));
  if (!done.ok()) co_return endpoint::bad_request(done.error().message());
  co_return endpoint::Outcome<>();
}

}  // namespace

void serve_compose(io::Loop& loop, io::Permits& parsing, endpoint::Dispatcher& dispatcher) {
  dispatcher.add<endpoint::Method::kComposeConvert>(
      loop, [&loop, &parsing](const auto& request, const endpoint::Call&, auto& reply) {
        return convert_compose(loop, parsing, request, reply);
      });
}

}  // namespace steppe::agent
