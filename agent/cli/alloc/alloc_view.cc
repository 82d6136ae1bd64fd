// `alloc status`, and what health checks said of an allocation.
#include <algorithm>
#include <cmath>
#include <format>

#include "agent/cli/alloc/commands.h"
#include "agent/cli/alloc/exec_session.h"
#include "agent/cli/core/downloads.h"
#include "agent/cli/core/show.h"
#include "agent/model/schedule/pause.h"
#include "agent/model/update_kind.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/api.pb.h"
#include "agent/schema/containers.pb.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/plan.pb.h"
#include "agent/schema/rpc.pb.h"
#include "agent/schema/stats.pb.h"
#include "init/base/text.h"
#include "init/json/writer.h"

namespace steppe::cli {

namespace {

constexpr uint64_t kBytesInMib = 1 << 20;

std::string mib(int64_t count) { return size_text(static_cast<uint64_t>(std::max<int64_t>(count, 0)) * kBytesInMib); }

// "N/A" stands for what has not happened.
std::string moment(int64_t unix_ns) { return unix_ns == 0 ? "N/A" : date(unix_ns); }

// How often the allocation was placed anew within the policy's interval; empty where nothing bounds that.
std::string attempts_of(const schema::Allocation& alloc) {
  const schema::TaskGroup* group = model::find_group(alloc.job(), alloc.task_group());
  if (group == nullptr || alloc.reschedule_tracker().events().empty()) return "";
  const schema::ReschedulePolicy& policy = group->reschedule_policy();
  if (policy.attempts() <= 0) return "";
  const auto recent = std::ranges::count_if(alloc.reschedule_tracker().events(), [&](const auto& event) {
    return alloc.modify_time() - event.reschedule_time() < policy.interval();
  });
  return std::format("{}/{}", recent, policy.attempts());
}

class AllocView {
 public:
  AllocView(Context& context, const Flags& flags, schema::Allocation alloc)
      : context_(context),
        ui_(context.ui()),
        alloc_(std::move(alloc)),
        group_(model::find_group(alloc_.job(), alloc_.task_group())),
        verbose_(flags.on("verbose")),
        stats_wanted_(flags.on("stats")) {}

  int show_short() {
    const int64_t now = context_.now_ns();
    ui_.line(key_values({{"ID", alloc_.id()},
                         {"Name", alloc_.name()},
                         {"Created", age(alloc_.create_time(), now, false)},
                         {"Modified", age(alloc_.modify_time(), now, false)}}));
    std::vector<Row> rows{{"Name", "State", "Last Event", "Time", "Lifecycle"}};
    for (const std::string& name : tasks()) {
      const schema::TaskState& state = alloc_.task_states().at(name);
      const schema::TaskEvent last = state.events().empty() ? schema::TaskEvent() : *state.events().rbegin();
      rows.push_back({name, state_of(state), last.type(), date(last.time()), stage_of(name)});
    }
    ui_.line("\n" + ui_.bold("Tasks") + "\n" + table(rows));
    return 0;
  }

  io::Task<int> show() {
    co_await show_basics();
    show_addresses();
    co_await show_checks();
    const std::string path = std::format("/v1/client/allocation/{}/stats", alloc_.id());
    const Result<> got = co_await context_.get_into(path, in_space(alloc_.namespace_()), &usage_);
    if (!got.ok()) {
      ui_.line();
      ui_.error(std::format("Couldn't retrieve stats: {}", got.error().message()));
    }
    if (got.ok()) co_await read_images();
    for (const std::string& name : tasks()) show_task(name, alloc_.task_states().at(name));
    if (verbose_) ui_.line("\n" + ui_.bold("Placement Metrics") + "\n" + show_metric(alloc_.metrics(), true, "  "));
    co_return 0;
  }

 private:
  const schema::Task* task_named(const std::string& name) const {
    if (group_ == nullptr) return nullptr;
    const auto found = std::ranges::find(group_->tasks(), name, &schema::Task::name);
    return found == group_->tasks().end() ? nullptr : &*found;
  }

  // "main", or when beside that the task runs: "prestart sidecar".
  std::string stage_of(const std::string& name) const {
    const schema::Task* task = task_named(name);
    if (task == nullptr || !task->has_lifecycle()) return "main";
    return task->lifecycle().hook() + (task->lifecycle().sidecar() ? " sidecar" : "");
  }

  // By name; those that run before or beside the others first.
  std::vector<std::string> tasks() const {
    std::vector<std::string> names;
    for (const auto& [name, state] : sorted(alloc_.task_states())) names.push_back(name);
    std::ranges::stable_sort(names, {}, [&](const std::string& name) {
      const std::string stage = stage_of(name);
      return stage == "main" ? 2 : stage.ends_with(" sidecar") ? 1 : 0;
    });
    return names;
  }

  io::Task<void> show_basics() {
    const int64_t now = context_.now_ns();
    std::vector<Row> rows{{"ID", alloc_.id()},
                          {"Eval ID", short_id(alloc_.eval_id(), verbose_)},
                          {"Name", alloc_.name()},
                          {"Node ID", short_id(alloc_.node_id(), verbose_)},
                          {"Node Name", alloc_.node_name()},
                          {"Job ID", alloc_.job_id()},
                          {"Job Version", std::to_string(alloc_.job().version())},
                          {"Client Status", model::rests_completed(alloc_) ? "completed" : alloc_.client_status()},
                          {"Client Description", alloc_.client_description()},
                          {"Desired Status", alloc_.desired_status()},
                          {"Desired Description", alloc_.desired_description()},
                          {"Created", age(alloc_.create_time(), now, verbose_)},
                          {"Modified", age(alloc_.modify_time(), now, verbose_)}};
    const std::string deadline =
        show_run_deadline(alloc_.job(), alloc_.task_group(), alloc_.create_time(), now, verbose_);
    if (!deadline.empty()) rows.push_back({"Max Run Deadline", deadline});
    if (!alloc_.deployment_id().empty()) {
      const schema::AllocDeploymentStatus& status = alloc_.deployment_status();
      rows.push_back({"Deployment ID", short_id(alloc_.deployment_id(), verbose_)});
      rows.push_back({"Deployment Health", !status.has_healthy() ? "unset"
                                           : status.healthy()    ? "healthy"
                                                                 : "unhealthy"});
      if (status.canary()) rows.push_back({"Canary", "true"});
    }
    if (const std::string attempts = attempts_of(alloc_); !attempts.empty())
      rows.push_back({"Reschedule Attempts", attempts});
    if (!alloc_.next_allocation().empty())
      rows.push_back({"Replacement Alloc ID", short_id(alloc_.next_allocation(), verbose_)});
    if (!alloc_.followup_eval_id().empty()) {
      schema::Evaluation next;
      const Result<> got = co_await context_.get_into("/v1/evaluation/" + alloc_.followup_eval_id(), {}, &next);
      const std::string left = got.ok() ? time_left(next.wait_until(), now) : "";
      if (!left.empty()) rows.push_back({"Reschedule Eligibility", left});
    }
    if (verbose_) {
      const schema::AllocMetric& metric = alloc_.metrics();
      rows.push_back({"Evaluated Nodes", std::to_string(metric.nodes_evaluated())});
      rows.push_back({"Filtered Nodes", std::to_string(metric.nodes_filtered())});
      rows.push_back({"Exhausted Nodes", std::to_string(metric.nodes_exhausted())});
      rows.push_back({"Allocation Time", format_duration(Duration(metric.allocation_time()))});
      rows.push_back({"Failures", std::to_string(metric.coalesced_failures())});
    }
    ui_.line(key_values(rows));
  }

  bool is_static(std::string_view label) const {
    return std::ranges::any_of(alloc_.allocated_resources().shared().networks(), [&](const auto& network) {
      return std::ranges::contains(network.reserved_ports(), label, &schema::Port::label);
    });
  }

  void show_addresses() {
    const schema::AllocatedSharedResources& shared = alloc_.allocated_resources().shared();
    if (shared.ports().empty()) return;
    std::vector<Row> rows{{"Label", "Dynamic", "Address"}};
    for (const schema::AllocatedPortMapping& port : shared.ports()) {
      const bool six = port.host_ip().contains(':');
      std::string address = std::format("{}{}{}:{}", six ? "[" : "", port.host_ip(), six ? "]" : "", port.value());
      if (port.to() > 0) address += std::format(" -> {}", port.to());
      rows.push_back({"*" + port.label(), is_static(port.label()) ? "no" : "yes", address});
    }
    const std::string mode = shared.networks().empty() ? "" : shared.networks(0).mode();
    ui_.line(std::format("\nAllocation Addresses{}:\n{}", mode.empty() ? "" : std::format(" (mode = \"{}\")", mode),
                         table(rows)));
  }

  io::Task<void> show_checks() {
    const std::string path = std::format("/v1/client/allocation/{}/checks", alloc_.id());
    const Result<gotemplate::Value> checks =
        co_await get_data(context_, path, in_space(alloc_.namespace_()), "{AllocCheckStatus");
    if (!checks.ok() || checks->map() == nullptr || checks->map()->entries.empty()) co_return;
    std::vector<Row> rows;
    for (const auto& [id, check] : checks->map()->entries) {
      const std::string task = text_in(check, "Task");
      rows.push_back({text_in(check, "Service"), task.empty() ? "(group)" : task, text_in(check, "Check"),
                      text_in(check, "Mode"), text_in(check, "Status")});
    }
    std::ranges::sort(rows);
    rows.insert(rows.begin(), {"Service", "Task", "Name", "Mode", "Status"});
    ui_.line("\nNomad Service Checks:\n" + table(rows));
  }

  // Nomad does not have the route.
  io::Task<void> read_images() {
    const auto has_image = [](const schema::Task& task) { return task.config().contains("image"); };
    if (group_ == nullptr || std::ranges::none_of(group_->tasks(), has_image)) co_return;

    const std::string path = std::format("/v1/client/allocation/{}/images", alloc_.id());
    (void)co_await context_.get_into(path, in_space(alloc_.namespace_()), &images_);
  }

  void show_image(const std::string& name) {
    if (!images_.tasks().contains(name)) return;

    const schema::ContainerImage& image = images_.tasks().at(name);
    const Row identity = image.digest().empty() ? Row{"Image ID", image.id()} : Row{"Digest", image.digest()};
    ui_.line(key_values({{"Image", image.name().substr(0, image.name().find('@'))}, identity}) + "\n");
  }

  std::string state_of(const schema::TaskState& task) const {
    return model::rests_completed(alloc_) ? "completed" : model::shown_state(task);
  }

  void show_task(const std::string& name, const schema::TaskState& state) {
    const std::string stage = stage_of(name);
    ui_.line("\n" + ui_.bold(std::format("Task \"{}\"{} is \"{}\"", name,
                                         stage == "main" ? "" : std::format(" ({})", stage), state_of(state))));
    if (const auto download = schema::TaskDownload::under_way(state))
      ui_.line(key_values({{printable(download->subject), show_download(*download)}}) + "\n");
    show_image(name);
    show_resources(name);
    ui_.line();
    show_volumes(name);
    ui_.line("Task Events:\n" + key_values({{"Started At", moment(state.started_at())},
                                            {"Finished At", moment(state.finished_at())},
                                            {"Total Restarts", std::to_string(state.restarts())},
                                            {"Last Restart", moment(state.last_restart())}}));
    std::vector<Row> rows{{"Time", "Type", "Description"}};
    for (auto event = state.events().rbegin(); event != state.events().rend(); ++event)
      rows.push_back({date(event->time()), event->type(), event->display_message()});
    ui_.line("\nRecent Events:\n" + table(rows));
  }

  void show_resources(const std::string& name) {
    const auto found = alloc_.allocated_resources().tasks().find(name);
    if (found == alloc_.allocated_resources().tasks().end()) return;
    const schema::AllocatedTaskResources& given = found->second;
    std::string cpu = std::to_string(given.cpu().cpu_shares()), memory = mib(given.memory().memory_mb());
    const auto used = usage_.tasks().find(name);
    const schema::ResourceUsage* usage = used == usage_.tasks().end() ? nullptr : &used->second.resource_usage();
    if (usage != nullptr) {
      const schema::MemoryStats& stats = usage->memory_stats();
      const bool by_rss = stats.rss() > 0 || std::ranges::contains(stats.measured(), "RSS");
      cpu = std::format("{:.0f}/{}", std::floor(usage->cpu_stats().total_ticks()), cpu);
      memory = std::format("{}/{}", size_text(by_rss ? stats.rss() : stats.usage()), memory);
    }
    const int cores = given.cpu().reserved_cores_size();
    // Cells without a value stay empty here.
    std::vector<Row> rows{{cores == 0 ? "CPU" : std::format("CPU ({} cores)", cores), "Memory", "Disk", "Addresses"},
                          {cpu + " MHz", memory, mib(alloc_.allocated_resources().shared().disk_mb()), " "}};
    if (const int64_t most = given.memory().memory_max_mb(); most != 0 && most != given.memory().memory_mb())
      rows.push_back({" ", "Max: " + mib(most), " ", " "});
    ui_.line("Task Resources:\n" + table(rows));
    if (usage != nullptr && stats_wanted_) show_usage(*usage);
  }

  // What was measured, in the order of the names.
  void show_usage(const schema::ResourceUsage& usage) {
    const schema::MemoryStats& memory = usage.memory_stats();
    const schema::CpuStats& cpu = usage.cpu_stats();
    const auto percent = [](double value) { return std::format("{:.2f}%", value); };
    const std::map<std::string, std::string> sizes{{"RSS", size_text(memory.rss())},
                                                   {"Cache", size_text(memory.cache())},
                                                   {"Swap", size_text(memory.swap())},
                                                   {"Usage", size_text(memory.usage())},
                                                   {"Max Usage", size_text(memory.max_usage())},
                                                   {"Kernel Usage", size_text(memory.kernel_usage())},
                                                   {"Kernel Max Usage", size_text(memory.kernel_max_usage())}};
    const std::map<std::string, std::string> times{{"Percent", percent(cpu.percent())},
                                                   {"Throttled Periods", std::to_string(cpu.throttled_periods())},
                                                   {"Throttled Time", std::to_string(cpu.throttled_time())},
                                                   {"User Mode", percent(cpu.user_mode())},
                                                   {"System Mode", percent(cpu.system_mode())}};
    show_measured("Memory Stats", {memory.measured().begin(), memory.measured().end()}, sizes);
    show_measured("CPU Stats", {cpu.measured().begin(), cpu.measured().end()}, times);
  }

  void show_measured(std::string_view title, std::vector<std::string> names,
                     const std::map<std::string, std::string>& values) {
    std::ranges::sort(names);
    std::vector<Row> rows(2);
    for (const std::string& name : names) {
      const auto value = values.find(name);
      if (value == values.end()) continue;
      rows[0].push_back(name);
      rows[1].push_back(value->second);
    }
    if (!rows[0].empty()) ui_.line(std::format("\n{}\n{}", title, table(rows)));
  }

  void show_volumes(const std::string& name) {
    const schema::Task* task = task_named(name);
    if (task == nullptr) return;
    for (const auto& [kind, title] : {std::pair{"host", "Host Volumes:"}, {"csi", "CSI Volumes:"}}) {
      std::vector<Row> rows{{"ID", "Read Only"}};
      for (const schema::VolumeMount& mount : task->volume_mounts()) {
        const auto volume = group_->volumes().find(mount.volume());
        if (volume != group_->volumes().end() && volume->second.type() == kind)
          rows.push_back({volume->second.name(), show_flag(mount.read_only() || volume->second.read_only())});
      }
      if (rows.size() > 1) ui_.line(std::format("{}\n{}\n", title, table(rows)));
    }
  }

  Context& context_;
  Ui& ui_;
  const schema::Allocation alloc_;
  const schema::TaskGroup* const group_;
  const bool verbose_, stats_wanted_;
  schema::AllocResourceUsage usage_;
  schema::AllocImagesReply images_;
};

}  // namespace

io::Task<int> alloc_status(Context& context, const Flags& flags) {
  if (flags.words().empty() && flags.on("json"))
    co_return co_await print_api(context, "querying allocations", "/v1/allocations", {}, "[*AllocationListStub");
  if (flags.words().size() != 1) {
    co_return misused(context,
                      "This command takes one of the following argument conditions:\n * A single <allocation>\n * No "
                      "arguments, with output format specified");
  }
  const Result<std::string> id = co_await find_alloc(context, flags.words()[0]);
  if (!id.ok()) co_return usage(context, id.error().message());
  const std::string path = "/v1/allocation/" + *id;
  if (flags.on("json")) co_return co_await print_api(context, "querying allocation", path, {}, "Allocation");
  schema::Allocation alloc;
  const Result<> got = co_await context.get_into(path, {}, &alloc);
  if (!got.ok()) co_return fail(context, "querying allocation", got.error());
  AllocView view(context, flags, std::move(alloc));
  if (flags.on("short")) co_return view.show_short();
  co_return co_await view.show();
}

io::Task<int> alloc_checks(Context& context, const Flags& flags) {
  if (flags.words().empty()) co_return misused(context, "An allocation ID is required");
  if (flags.words().size() > 1) co_return misused(context, "This command takes one argument (allocation ID)");
  const Result<std::string> id = co_await find_alloc(context, flags.words()[0]);
  if (!id.ok()) co_return usage(context, id.error().message());
  const std::string path = std::format("/v1/client/allocation/{}/checks", *id);
  const Result<gotemplate::Value> checks = co_await get_data(context, path, {}, "{AllocCheckStatus");
  if (!checks.ok()) co_return fail(context, "querying allocation checks", checks.error());
  if (flags.on("json")) co_return print_value(context, *checks);
  const gotemplate::Map none;
  const auto& all = checks->map() == nullptr ? none.entries : checks->map()->entries;
  context.ui().line(std::format("Status of {} Nomad Service Checks\n", all.size()));
  for (const auto& [key, check] : all) {
    const std::string task = text_in(check, "Task");
    std::vector<Row> rows{{"ID", text_in(check, "ID")},           {"Name", text_in(check, "Check")},
                          {"Group", text_in(check, "Group")},     {"Task", task.empty() ? "(group)" : task},
                          {"Service", text_in(check, "Service")}, {"Status", text_in(check, "Status")}};
    if (const int64_t code = number_in(check, "StatusCode"); code > 0)
      rows.push_back({"StatusCode", std::to_string(code)});
    rows.push_back({"Mode", text_in(check, "Mode")});
    rows.push_back({"Timestamp", moment(number_in(check, "Timestamp") * 1'000'000'000)});
    rows.push_back({"Output", text_in(check, "Output")});
    for (Row& row : rows) row.insert(row.begin() + 1, "=");
    context.ui().line(table(rows) + "\n");
  }
  co_return 0;
}

io::Task<int> alloc_pause(Context& context, const Flags& flags) {
  const std::vector<std::string>& words = flags.words();
  if (words.empty() || words.size() > 2)
    co_return misused(context, "This command takes up to two arguments: <alloc-id> <task>");
  const std::string action = flags.text("state", "pause");
  if (action != "pause" && action != "run" && action != "scheduled") {
    co_return usage(context,
                    std::format(R"(Pause action must be one of "pause", "run", or "scheduled" but got "{}")", action));
  }
  const Result<std::string> id = co_await find_alloc(context, words[0]);
  if (!id.ok()) co_return usage(context, id.error().message());
  const std::string task = words.size() == 2 ? words[1] : flags.text("task");
  if (!task.empty()) {
    schema::Allocation alloc;
    const Result<> got = co_await context.get_into("/v1/allocation/" + *id, {}, &alloc);
    if (!got.ok()) co_return fail(context, "querying allocation", got.error());
    if (const Result<std::string> known = task_of(alloc, task); !known.ok())
      co_return usage(context, known.error().message());
  }
  const std::string path = std::format("/v1/client/allocation/{}/pause", *id);
  if (flags.on("status")) {
    http::Query query;
    query.add("task", task);
    const Result<gotemplate::Value> state = co_await get_data(context, path, std::move(query), "");
    if (!state.ok()) co_return fail(context, "getting task pause state", state.error());
    context.ui().line(std::format("Pause state: \"{}\"", text_in(*state, "ScheduleState")));
    co_return 0;
  }
  std::string body;
  json::Writer writer(&body);
  writer.begin_object();
  writer.key("ScheduleState");
  writer.text(action);
  writer.key("Task");
  writer.text(task);
  writer.end_object();
  const Result<http::Response> done = co_await context.request("PUT", path, {}, std::move(body));
  if (!done.ok()) co_return fail(context, "setting pause state", done.error());
  co_return 0;
}

}  // namespace steppe::cli
