#include "agent/main/compose_endpoint.h"

#include <functional>

#include "agent/compose/changes/plan.h"
#include "agent/compose/changes/services.h"
#include "agent/compose/current_secrets.h"
#include "agent/compose/kept_sources.h"
#include "agent/compose/pasted_file.h"
#include "agent/compose/recorded_options.h"
#include "agent/jobspec/parse.h"
#include "agent/schema/compose.pb.h"

namespace steppe::agent {
namespace {

// The request's job is compared group by group.
constexpr int kMaxComparedGroups = 1000;

Result<compose::TranslateOptions> recorded_options_of(const schema::ComposeConvertRequest& request) {
  if (request.job().task_groups_size() > kMaxComparedGroups) return {Code::kInvalid, "the job has too many groups"};

  schema::HomeListReply homes;
  *homes.mutable_homes() = request.homes();
  compose::TranslateOptions options{.description = request.job().ui().description()};
  compose::take_recorded_options(request.name(), request.job().id().empty() ? nullptr : &request.job(), homes, options);
  return options;
}

compose::ServiceSecrets items_by_path(const google::protobuf::RepeatedPtrField<schema::ComposeVariable>& variables) {
  compose::ServiceSecrets out;
  for (const schema::ComposeVariable& one : variables) out[one.path()].insert(one.items().begin(), one.items().end());
  return out;
}

compose::ServiceSecrets current_secrets_of(const schema::ComposeConvertRequest& request) {
  return compose::secrets_read_by(request.job(), items_by_path(request.stored()));
}

Result<> open_project(const schema::ComposeConvertRequest& request, schema::ComposeOpenReply& reply) {
  STEPPE_TRY(const compose::TranslateOptions options, recorded_options_of(request));
  std::optional<compose::PastedFile> source =
      compose::kept_source({request.kept().begin(), request.kept().end()}, request.job_file());
  if (!source) return {};

  source->name = request.name();
  source->forces_name = true;
  for (const std::string& note : compose::show_current_secrets(*source, options, current_secrets_of(request)))
    reply.add_notes(note);
  reply.mutable_source()->set_compose(source->compose);
  reply.mutable_source()->set_env(source->env);
  return {};
}

void add_variables(const schema::ComposeConvertRequest& request, const compose::TranslateOptions& options,
                   compose::ServiceSecrets wanted, schema::ComposeConvertReply& reply) {
  compose::ServiceSecrets opened;
  if (request.has_opened()) {
    const compose::PastedFile source{request.opened().compose(), request.opened().env(), request.name(), true};
    opened = compose::translate_pasted(source, options).value_or(compose::Translation()).variables;
  }

  const compose::SecretChanges changes = compose::keep_current_secrets(opened, current_secrets_of(request), wanted);
  reply.mutable_notes()->Add(changes.notes.begin(), changes.notes.end());
  reply.mutable_losses()->Add(changes.losses.begin(), changes.losses.end());
  for (const auto& [path, items] : wanted) {
    schema::ComposeVariable& variable = *reply.add_variables();
    variable.set_path(path);
    variable.mutable_items()->insert(items.begin(), items.end());
  }
}

Result<> convert_and_plan(const schema::ComposeConvertRequest& request, schema::ComposeConvertReply& reply) {
  STEPPE_TRY(compose::TranslateOptions options, recorded_options_of(request));
  options.item_names = items_by_path(request.item_names());
  const compose::PastedFile source{request.compose(), request.env(), request.name(), request.force_name()};
  STEPPE_TRY(const compose::Translation done, compose::translate_pasted(source, options));
  STEPPE_TRY(schema::Job job, jobspec::parse("compose.nomad.hcl", done.job_text, {}));
  compose::add_type_and_counts(job);

  reply.set_name(job.id());
  reply.set_job_hcl(done.job_text);
  reply.mutable_notes()->Add(done.notes.begin(), done.notes.end());
  for (const compose::Need& need : done.needs) reply.add_needs(need.text);
  for (const std::string& note : compose::notes_of_update(request.job(), job)) reply.add_notes(note);
  for (const std::string& loss : compose::losses_of_update(request.job(), job)) reply.add_losses(loss);
  add_variables(request, options, done.variables, reply);

  const compose::Items kept =
      compose::keep_source({request.kept().begin(), request.kept().end()}, source, done.job_text, request.job_file());
  reply.mutable_kept()->insert(kept.begin(), kept.end());
  return {};
}

io::Task<endpoint::Outcome<>> on_parsing_thread(io::Loop& loop, io::Permits& parsing, std::function<Result<>()> work) {
  const Result<io::Permits::Held> turn = co_await parsing.take();
  const Result<> done = co_await io::run_blocking(loop, std::move(work));
  if (!done.ok()) co_return endpoint::bad_request(done.error().message());
  co_return endpoint::Outcome<>();
}

}  // namespace

void serve_compose(io::Loop& loop, io::Permits& parsing, endpoint::Dispatcher& dispatcher) {
  dispatcher.add<endpoint::Method::kComposeConvert>(
      loop, [&loop, &parsing](const auto& request, const endpoint::Call&, auto& reply) {
        return on_parsing_thread(loop, parsing, [&] { return convert_and_plan(request, reply); });
      });
  dispatcher.add<endpoint::Method::kComposeOpen>(
      loop, [&loop, &parsing](const auto& request, const endpoint::Call&, auto& reply) {
        return on_parsing_thread(loop, parsing, [&] { return open_project(request, reply); });
      });
}

}  // namespace steppe::agent
