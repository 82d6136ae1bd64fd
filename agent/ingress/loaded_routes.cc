#include "agent/ingress/loaded_routes.h"

#include <algorithm>
#include <format>

#include "agent/ingress/ingress_job.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "init/base/text.h"

namespace steppe::ingress {
namespace {

constexpr std::string_view kIndexComment = "# Routes of index ";
constexpr std::string_view kUnwritten = "the ingress's node cannot write the Caddyfile: ";
constexpr size_t kMaxFailureBytes = 400;

std::string_view take_word(std::string_view& text) {
  const std::string_view word = text.substr(0, text.find(' '));
  text.remove_prefix(std::min(word.size() + 1, text.size()));
  return word;
}

using RouteForm = std::tuple<std::string_view, std::string_view, std::string_view>;  // host, path and digest

std::map<RouteForm, const schema::IngressRoute*> routes_by_form(const Rows& rows, const std::string& id) {
  std::map<RouteForm, const schema::IngressRoute*> routes;
  if (!rows.contains(id)) return routes;

  for (const schema::IngressRoute& route : rows.at(id).routes())
    routes.try_emplace({route.host(), route.path(), route.digest()}, &route);
  return routes;
}

}  // namespace

bool reports_loads(const schema::Job& job) {
  for (const schema::TaskGroup& group : job.task_groups()) {
    for (const schema::Task& task : group.tasks()) {
      const auto has = [&](std::string_view text) {
        return std::ranges::any_of(task.templates(),
                                   [&](const auto& one) { return one.embedded_tmpl().contains(text); });
      };
      if (has(kReportPrefix) && has(kIndexComment) && !task.log_config().disabled()) return true;
    }
  }
  return false;
}

LoadState read_load_reports(const std::vector<std::string>& lines) {
  LoadState state;
  for (std::string_view line : lines) {
    if (!line.starts_with(kReportPrefix)) continue;

    line.remove_prefix(kReportPrefix.size());
    const bool is_loaded = take_word(line) == "loaded";
    const uint64_t index = parse_uint(take_word(line)).value_or(0);
    if (line.starts_with("Error: ")) take_word(line);

    state.source = LoadState::Source::kReports;
    state.failure = is_loaded ? "" : to_utf8(line.empty() ? "it gives no reason" : line.substr(0, kMaxFailureBytes));
    if (is_loaded) state.loaded_index = index;
  }
  return state;
}

LoadState read_load_events(const schema::TaskState& task) {
  LoadState state{.source = LoadState::Source::kTaskEvents};
  for (const schema::TaskEvent& event : task.events()) {
    if (event.type() == "Task hook failed")
      state.failure = "the reload has failed, and this job file does not report why";
    else if (event.type() == "Task hook message" || event.type() == "Started") state.failure.clear();
  }
  return state;
}

std::string read_write_failure(const schema::TaskState& task) {
  constexpr std::string_view kKept = "template secrets/Caddyfile stays as it was: ";
  std::string failure;
  for (const schema::TaskEvent& event : task.events()) {
    const std::string& text = event.display_message();
    if (text.starts_with(kKept)) failure = std::format("{}{}", kUnwritten, text.substr(kKept.size(), kMaxFailureBytes));
    else if (event.type().starts_with("Task hook") || event.type() == "Started") failure.clear();
  }
  return to_utf8(failure);
}

bool is_write_failure(std::string_view failure) { return failure.starts_with(kUnwritten); }

std::string load_failure_text(std::string_view failure) {
  return std::format("{}{}", is_write_failure(failure) ? "" : "Caddy refuses its file: ", failure);
}

void mark_unloaded_routes(Rows& rows, const Rows& before, const LoadState& state, uint64_t variable_index) {
  // A new leader keeps the stored failure until it has looked itself.
  const std::string own_id = std::format("{}/{}", kNamespace, kJob);
  const bool keeps_failure = state.source == LoadState::Source::kNone && before.contains(own_id);
  std::string failure = keeps_failure ? before.at(own_id).load_failure() : state.failure;
  if (!state.write_failure.empty()) failure = state.write_failure;
  bool has_unloaded = false;

  for (auto& [id, row] : rows) {
    const auto unchanged = routes_by_form(before, id);
    for (schema::IngressRoute& route : *row.mutable_routes()) {
      if (route.state() != route_state::kServed) continue;

      const auto found = unchanged.find({route.host(), route.path(), route.digest()});
      const schema::IngressRoute* old = found == unchanged.end() ? nullptr : found->second;
      route.set_variable_index(old != nullptr ? old->variable_index() : variable_index);
      const bool was_loaded = old != nullptr && old->state() == route_state::kServed;
      const bool is_loaded = state.source == LoadState::Source::kTaskEvents
                                 ? failure.empty()
                                 : was_loaded || state.loaded_index >= route.variable_index();
      if (is_loaded) continue;

      has_unloaded = true;
      route.set_state(std::string(failure.empty() ? route_state::kPending : route_state::kFailed));
      if (!failure.empty()) route.set_refusal(load_failure_text(failure));
    }
  }
  // No event ends a write's failure when the routes return to those of the file that is there.
  if (failure.empty() || (is_write_failure(failure) && !has_unloaded)) return;

  schema::IngressRoutes& own = rows[own_id];
  own.set_namespace_(std::string(kNamespace));
  own.set_job_id(std::string(kJob));
  own.set_load_failure(failure);
}

}  // namespace steppe::ingress
