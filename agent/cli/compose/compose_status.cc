// `compose ps` and `ls`.
#include <algorithm>
#include <format>

#include "agent/cli/compose/commands.h"
#include "agent/cli/compose/deployed_project.h"
#include "agent/cli/compose/local_project.h"
#include "agent/cli/compose/one_off_jobs.h"
#include "agent/cli/compose/project_history.h"
#include "agent/model/floating/floating_address.h"
#include "agent/model/floating/own_ports.h"
#include "agent/model/groups/docker_networks.h"
#include "agent/model/groups/service_state.h"
#include "agent/model/settings/job_settings.h"
#include "agent/schema/services.pb.h"
#include "init/base/text.h"
#include "init/json/writer.h"

namespace steppe::cli {
namespace {

std::string state_of_service(const schema::AllocListStub& alloc, const schema::TaskState& task) {
  if (alloc.client_status() == "unknown" || alloc.client_status() == "lost") return alloc.client_status();
  if (task.state() == "dead") return task.failed() ? "failed" : "completed";
  if (task.state() == "running") return "running";
  return task.events().empty() ? "pending" : "pending: " + task.events().rbegin()->display_message().substr(0, 60);
}

std::string ports_of(const schema::Job& job, const schema::TaskGroup& group, const schema::AllocListStub& alloc) {
  auto ports = alloc.allocated_resources().shared().ports();
  for (schema::AllocatedPortMapping& port : ports) {
    const uint16_t number = model::own_number_of(group, port);
    if (number == 0) continue;

    port.set_host_ip(model::floating_address_of(group));
    port.set_value(number);
  }

  const std::vector<model::PortForward> forwards = model::port_forwards_of(group);
  std::vector<std::string> out;
  for (const schema::AllocatedPortMapping& port : ports) {
    if (!std::ranges::contains(forwards, port.label(), &model::PortForward::label))
      out.push_back(std::format("{}:{}->{}", port.host_ip(), port.value(), port.to() > 0 ? port.to() : port.value()));
  }

  for (const model::PortForward& forward : forwards) {
    const auto own = std::ranges::find(ports, forward.label, &schema::AllocatedPortMapping::label);
    const bool is_own = own != ports.end();
    const int64_t number =
        is_own ? own->value() : model::borrowed_port(job, group, forward.label).value_or(model::BorrowedPort()).number;
    const std::string address = forward.address.empty() && is_own ? own->host_ip() : forward.address;
    out.push_back(std::format("{}:{}->{}{}", address, number, forward.to, forward.is_udp ? "/udp" : ""));
  }
  return out.size() <= 4 ? join(out, ", ") : std::format("{} and {} more", out[0], out.size() - 1);
}

// Returns "" for a task without checks.
std::string health_of_service(const schema::AllocChecksReply& checks, const std::string& task) {
  std::string out;
  for (const auto& [id, check] : checks.results()) {
    if (!check.task().empty() && check.task() != task) continue;
    if (check.status() == "failure") return " (unhealthy)";
    if (check.status() != "success") out = " (starting)";
    else if (out.empty()) out = " (healthy)";
  }
  return out;
}

Result<bool> wants_json(const Flags& flags) {
  const std::string format = flags.text("format", flags.on("json") ? "json" : "table");
  if (format != "json" && format != "table") return Error(Code::kInvalid, "-format takes table or json");
  return format == "json";
}

io::Task<Result<int>> list_services(Context& context, const Flags& flags, std::string project) {
  STEPPE_CO_TRY(const bool as_json, wants_json(flags));
  STEPPE_CO_TRY(const std::optional<schema::Job> job, co_await find_with_one_offs(context, project));
  compose::Names tasks, groups;
  if (job && !flags.words().empty()) {
    STEPPE_CO_TRY(tasks, tasks_named(*job, flags.words()));
    groups = groups_with_tasks(*job, tasks);
  }

  if (!as_json && !flags.on("q") && !flags.on("quiet") && !flags.on("services")) {
    if (!job || job->stop()) context.ui().line(std::format("The project {} does not run", printable(project)));
    else STEPPE_CO_TRY_VOID(co_await show_project(context, *job, tasks));
    co_return 0;
  }

  STEPPE_CO_TRY(const schema::AllocListReply all, co_await project_allocations(context, project));
  schema::AllocListReply shown;
  compose::Names lines;
  for (const schema::AllocListStub& alloc : all.allocations()) {
    if (!groups.empty() && !groups.contains(alloc.task_group())) continue;

    *shown.add_allocations() = alloc;
    for (const auto& [task, state] : alloc.task_states()) {
      if (state.state() == "running" || flags.on("a") || flags.on("all"))
        lines.insert(flags.on("services") ? task : alloc.id());
    }
  }
  if (as_json) co_return print_json(context, shown, "allocations");
  for (const std::string& line : lines) context.ui().line(printable(line));
  co_return 0;
}

// Returns "" if the project has no allocation that runs or is about to.
std::string activity_of(const schema::JobListStub& job) {
  int64_t running = 0, pending = 0;
  for (const auto& [name, group] : job.job_summary().summary()) {
    running += group.running();
    pending += group.starting() + group.queued();
  }

  std::vector<std::string> parts;
  if (running > 0) parts.push_back(std::format("running({})", running));
  if (pending > 0 && !job.stop()) parts.push_back(std::format("pending({})", pending));
  return join(parts, ", ");
}

// The first row has the keys.
std::string rows_as_json(const std::vector<Row>& rows) {
  std::string text;
  json::Writer out(&text);
  out.begin_array();
  for (const Row& row : std::span(rows).subspan(1)) {
    out.begin_object();
    for (size_t i = 0; i < row.size(); ++i) {
      out.key(rows[0][i]);
      out.text(row[i]);
    }
    out.end_object();
  }
  out.end_array();
  return text;
}

}  // namespace

io::Task<Result<>> show_project(Context& context, const schema::Job& project, std::set<std::string> tasks) {
  STEPPE_CO_TRY(const schema::AllocListReply reply, co_await project_allocations(context, project.id()));
  STEPPE_CO_TRY(const schema::Job job, co_await with_one_offs(context, project, reply));
  std::vector<std::string> running;
  for (const schema::AllocListStub& alloc : reply.allocations()) {
    if (alloc.client_status() == "running") running.push_back(alloc.id());
  }
  std::map<std::string, schema::AllocChecksReply> checks = co_await checks_of(context, std::move(running));

  std::vector<Row> rows;
  for (const schema::TaskGroup& group : job.task_groups()) {
    for (const schema::Task& task : group.tasks()) {
      if (!tasks.empty() && !tasks.contains(task.name())) continue;

      const size_t before = rows.size();
      for (const schema::AllocListStub& alloc : reply.allocations()) {
        if (alloc.task_group() != group.name()) continue;

        const schema::TaskState& state = state_of_task(alloc, task.name());
        std::string health;
        if (state.state() == "running" && alloc.client_status() == "running") {
          const auto found = checks.find(alloc.id());
          health = found == checks.end() ? " (node does not answer)" : health_of_service(found->second, task.name());
        }
        rows.push_back({task.name(), short_id(alloc.id(), false), alloc.node_name(),
                        state_of_service(alloc, state) + health, std::to_string(state.restarts()),
                        ports_of(job, group, alloc)});
      }
      if (rows.size() == before)
        rows.push_back({task.name(), "", "", model::is_stopped(group) ? "stopped" : "not placed", "0", ""});
    }
  }

  std::ranges::sort(rows);
  rows.insert(rows.begin(), {"Service", "Allocation", "Node", "State", "Restarts", "Ports"});
  context.ui().line(table(rows));
  co_return Result<>();
}

io::Task<int> compose_ps(Context& context, const Flags& flags) {
  const Result<std::string> name = project_name(context, flags);
  if (!name.ok()) co_return refuse_project(context, name.error());
  const Result<int> status = co_await list_services(context, flags, *name);
  co_return status.ok() ? *status : fail(context, "listing the project's services", status.error());
}

io::Task<int> compose_list(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);
  const Result<bool> as_json = wants_json(flags);
  if (!as_json.ok()) co_return misused(context, as_json.error().message());
  const std::string filter = flags.text("filter", "name=");
  if (!filter.starts_with("name=")) co_return misused(context, "-filter takes name=TEXT");

  http::Query query;
  query.add("meta", "true");
  schema::JobListReply reply;
  const Result<> got = co_await context.get_into("/v1/jobs", std::move(query), &reply, "Jobs");
  if (!got.ok()) co_return fail(context, "listing projects", got.error());

  std::vector<Row> rows{{"Name", "Namespace", "Status"}};
  for (const schema::JobListStub& job : reply.jobs()) {
    if (!job.meta().contains(job_settings::kCompose.key) || !job.id().contains(filter.substr(5))) continue;
    if (!job.parent_id().empty()) continue;
    std::string status = activity_of(job);
    if (status.empty() && !flags.on("a") && !flags.on("all")) continue;

    if (status.empty()) status = job.stop() ? "down" : "stopped";
    rows.push_back({job.id(), job.namespace_(), status});
  }

  if (flags.on("q") || flags.on("quiet")) {
    for (const Row& row : std::span(rows).subspan(1)) context.ui().line(printable(row[0]));
  } else {
    context.ui().line(*as_json ? rows_as_json(rows) : table(rows));
  }
  co_return 0;
}

}  // namespace steppe::cli
