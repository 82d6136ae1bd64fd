#include "agent/cli/compose/project_variables.h"

#include <algorithm>
#include <format>

#include "agent/cli/compose/local_project.h"
#include "agent/compose/kept_sources.h"
#include "agent/compose/pasted_file.h"
#include "agent/schema/codec.h"
#include "agent/schema/tenancy.pb.h"
#include "init/base/text.h"

namespace steppe::cli {

std::string source_route(const std::string& project) { return std::format("/v1/var/nomad/jobs/{}/~source", project); }

std::vector<Context::Read> reads_of_variables(const std::string& project, const compose::Translation& translation) {
  if (translation.variables.empty()) return {};

  std::vector<Context::Read> reads{{project_path(project) + "/versions"}, {project_path(project) + "/allocations"}};
  for (const auto& [path, items] : translation.variables) reads.push_back({"/v1/var/" + path});
  return reads;
}

io::Task<Result<schema::Variable>> read_variable(Context& context, std::string path) {
  STEPPE_CO_TRY(const http::Response answer, co_await context.exchange("GET", "/v1/var/" + path, {}));
  if (answer.status != 200 && answer.status != 404) co_return refusal(answer);

  schema::Variable stored;
  if (answer.status == 200) STEPPE_CO_TRY_VOID(read_answer(answer.body, &stored));
  co_return stored;
}

io::Task<Result<VariableUpdate>> plan_variable_update(Context& context, const std::string& path,
                                                      const compose::Items& wanted, const compose::ItemUse& use) {
  STEPPE_CO_TRY(const schema::Variable stored, co_await read_variable(context, path));
  const compose::Items items(stored.items().begin(), stored.items().end());
  // A folder declares all values, so one that was set directly is drift.
  const bool is_declared = context.command().starts_with("cluster ");
  STEPPE_CO_TRY(const compose::VariablePlan plan, is_declared
                                                      ? compose::plan_variable(wanted, items, use)
                                                      : compose::plan_keeping_direct_values(wanted, stored, use));

  const auto bytes = &schema::GivenValue::SerializeAsString;
  const bool has_new_checksums = !is_declared && !std::ranges::equal(plan.given, stored.given(), {}, bytes, bytes);
  co_return VariableUpdate{plan, items, stored.modify_index(), has_new_checksums};
}

io::Task<Result<std::map<std::string, std::string>>> store_variable(Context& context, const std::string& path,
                                                                    const compose::Items& wanted,
                                                                    const compose::ItemUse& use) {
  STEPPE_CO_TRY(const VariableUpdate update, co_await plan_variable_update(context, path, wanted, use));
  const compose::VariablePlan& plan = update.plan;
  for (const std::string& name : plan.kept) {
    context.ui().warn(std::format("{} keeps the value that was set in {}, until the project's files give a new one",
                                  printable(name), path));
  }
  if (plan.items == update.stored && !update.has_new_checksums) co_return plan.names;

  schema::Variable changed;
  changed.set_path(path);
  changed.mutable_items()->insert(plan.items.begin(), plan.items.end());
  *changed.mutable_given() = plan.given;
  http::Query query;
  query.add("cas", std::to_string(update.modify_index));
  STEPPE_CO_TRY(const http::Response done,
                co_await context.exchange("PUT", "/v1/var/" + path, std::move(query), schema::write_json(changed)));
  // The answer to a conflict has the stored secrets, which must not end up in a message.
  if (done.status == 409)
    co_return Error(Code::kInvalid, "somebody else has changed or locked this variable: try again");
  if (done.status / 100 != 2) co_return refusal(done);
  co_return plan.names;
}

compose::Items source_of(const compose::Project& project, const compose::TranslateOptions& options,
                         const compose::Translation& translation, compose::Files& files) {
  const auto pasted = compose::as_pasted_file(project, options, translation, files);
  if (!pasted) return {};
  return {{"Compose", pasted->compose}, {"Env", pasted->env}};
}

io::Task<compose::Items> read_source(Context& context, std::string project) {
  schema::Variable variable;
  (void)co_await context.get_into(source_route(project), {}, &variable);
  co_return compose::Items(variable.items().begin(), variable.items().end());
}

io::Task<void> store_source(Context& context, std::string project, compose::Items items, std::string job_text,
                            const compose::Items& stored) {
  if (!items.empty()) items = compose::keep_source(stored, {items["Compose"], items["Env"]}, job_text);
  if (items == stored) co_return;

  if (!items.empty()) {
    schema::Variable variable;
    variable.mutable_items()->insert(items.begin(), items.end());
    const Result<> written = co_await context.put_into(source_route(project), {}, variable, nullptr);
    if (written.ok()) co_return;
  }
  co_await delete_source(context, std::move(project));
}

io::Task<void> delete_source(Context& context, std::string project) {
  (void)co_await context.exchange("DELETE", source_route(project), {});
}

}  // namespace steppe::cli
