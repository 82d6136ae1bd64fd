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
constexpr size_t kMaxFailureBytes = 400;

std::string_view take_word(std::string_view& text) {
  const std::string_view word = text.substr(0, text.find(' '));
  text.remove_prefix(std::min(word.size() + 1, text.size()));
  return word;
}

const schema::IngressRoute* unchanged_route(const Rows& before, const std::string& id,
                                            const schema::IngressRoute& route) {
  const auto row = before.find(id);
  if (row == before.end()) return nullptr;

  for (const schema::IngressRoute& old : row->second.routes()) {
    if (old.host() == route.host() && old.path() == route.path() && old.digest() == route.digest()) return &old;
  }
  return nullptr;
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

void mark_unloaded_routes(Rows& rows, const Rows& before, const LoadState& state, uint64_t variable_index) {
  // A new leader keeps the stored failure until it has looked itself.
  const std::string own_id = std::format("{}/{}", kNamespace, kJob);
  const bool keeps_failure = state.source == LoadState::Source::kNone && before.contains(own_id);
  const std::string failure = keeps_failure ? before.at(own_id).load_failure() : state.failure;

  for (auto& [id, row] : rows) {
    for (schema::IngressRoute& route : *row.mutable_routes()) {
      if (route.state() != route_state::kServed) continue;

      const schema::IngressRoute* old = unchanged_route(before, id, route);
      route.set_variable_index(old != nullptr ? old->variable_index() : variable_index);
      const bool was_loaded = old != nullptr && old->state() == route_state::kServed;
      const bool is_loaded = state.source == LoadState::Source::kTaskEvents
                                 ? failure.empty()
                                 : was_loaded || state.loaded_index >= route.variable_index();
      if (is_loaded) continue;

      route.set_state(std::string(failure.empty() ? route_state::kPending : route_state::kFailed));
      if (!failure.empty()) route.set_refusal("Caddy refuses its file: " + failure);
    }
  }
  if (failure.empty()) return;

  schema::IngressRoutes& own = rows[own_id];
  own.set_namespace_(std::string(kNamespace));
  own.set_job_id(std::string(kJob));
  own.set_load_failure(failure);
}

}  // namespace steppe::ingress
