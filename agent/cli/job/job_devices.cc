#include "agent/cli/job/job_devices.h"

#include <algorithm>
#include <format>
#include <map>

#include "agent/cli/core/node_selector.h"
#include "agent/cli/core/shared_flags.h"
#include "agent/model/advice/command_line.h"
#include "init/base/text.h"

namespace steppe::cli {
namespace {

constexpr size_t kMostDevicesShown = 10;

// Names each group while a device runs several versions.
std::string running_versions(const schema::JobDevice& device) {
  std::vector<std::string> groups;
  bool is_mixed = false;
  for (const schema::DeviceGroup& group : device.groups()) {
    if (!group.started()) continue;
    groups.push_back(std::format("{}={}", group.name(), group.version()));
    is_mixed = is_mixed || group.version() != device.version();
  }

  if (is_mixed) return join(groups, ",");
  return device.has_version() ? std::to_string(device.version()) : "";
}

Row device_row(const schema::JobDevice& device) {
  return {device.node_name(),
          device.online() ? "online" : "offline",
          running_versions(device),
          std::to_string(device.target()) + (device.rule().empty() ? "" : std::format(" ({})", device.rule())),
          device.state(),
          device.reason()};
}

std::string device_table(std::vector<Row> rows) {
  rows.insert(rows.begin(), {"Node", "Link", "Version", "Target", "State", "Reason"});
  return table(rows);
}

void show_version_rules(Context& context, const schema::JobDevices& devices) {
  const auto name_of = [&](const std::string& id) {
    const auto found = std::ranges::find(devices.devices(), id, &schema::JobDevice::node_id);
    return found == devices.devices().end() ? id : found->node_name();
  };

  std::vector<Row> rows{{"Devices", "Rule", "Version"}};
  for (const schema::VersionRule& rule : devices.rules()) {
    rows.push_back({show_selector(rule.selector(), name_of), rule.hold() ? "held" : "released",
                    rule.has_version() ? std::to_string(rule.version()) : "newest"});
  }
  if (rows.size() > 1) context.ui().line("\n" + context.ui().bold("Rules") + "\n" + table(rows));

  rows = {{"Version", "Reason"}};
  for (const schema::StoppedVersion& one : devices.stopped())
    rows.push_back({std::to_string(one.version()), one.reason()});
  if (rows.size() > 1) context.ui().line("\n" + context.ui().bold("Stopped Versions") + "\n" + table(rows));
}

io::Task<int> job_devices(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, "This command takes one argument: <job>");
  const Result<JobName> name = co_await find_job(context, flags.words()[0]);
  if (!name.ok()) co_return usage(context, name.error().message());
  const Result<schema::JobDevices> devices = co_await fetch_devices(context, *name);
  if (!devices.ok()) co_return fail(context, "querying the job's devices", devices.error());
  if (flags.on("json")) co_return print_json(context, *devices);

  std::vector<Row> rows;
  for (const schema::JobDevice& device : devices->devices()) rows.push_back(device_row(device));
  context.ui().line(rows.empty() ? "No node runs this job" : device_table(std::move(rows)));
  show_version_rules(context, *devices);
  co_return 0;
}

std::string some_devices(const google::protobuf::RepeatedPtrField<std::string>& names) {
  const int shown = std::min<int>(names.size(), kMostDevicesShown);
  const std::string list = join({names.begin(), names.begin() + shown}, ", ");
  return std::format("{} device{}{}{}", names.size(), names.size() == 1 ? "" : "s", list.empty() ? "" : ": " + list,
                     shown < names.size() ? ", ..." : "");
}

void tell_release(Context& context, const schema::JobReleaseRequest& request, const schema::JobReleaseReply& reply) {
  std::string what = std::format("Version {} is released to", reply.version());
  if (request.remove()) what = "The rule is removed. It selected";
  else if (request.hold()) what = std::format("Version {} is held on", reply.version());
  else if (request.follow()) what = std::format("Version {} and all later ones are released to", reply.version());

  context.ui().line(printable(std::format("{} {}", what, some_devices(reply.nodes()))));
  if (!reply.held().empty()) context.ui().line(printable("A hold keeps " + some_devices(reply.held())));
}

enum class RuleKind : uint8_t { kHold, kRelease };

template <RuleKind kKind>
io::Task<int> change_version_rule(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, "This command takes one argument: <job>");
  Result<schema::NodeSelector> selector = read_selector(flags);
  if (!selector.ok()) co_return usage(context, selector.error().message());
  const Result<uint64_t> version = flags.unsigned_number("version", 0);
  if (!version.ok()) co_return usage(context, version.error().message());
  if (flags.on("remove") && (flags.given("version") || flags.on("follow")))
    co_return misused(context, "-remove takes only the selectors of the rule");
  const Result<JobName> name = co_await find_job(context, flags.words()[0]);
  if (!name.ok()) co_return usage(context, name.error().message());

  schema::JobReleaseRequest request;
  *request.mutable_selector() = *std::move(selector);
  if (flags.given("version")) request.set_version(*version);
  request.set_hold(kKind == RuleKind::kHold);
  request.set_follow(flags.on("follow"));
  request.set_remove(flags.on("remove"));

  schema::JobReleaseReply reply;
  const std::string path = std::format("/v1/job/{}/release", http::percent_encode(name->id));
  const Result<> done = co_await context.put_into(path, in_space(name->space), request, &reply);
  if (!done.ok()) co_return fail(context, "changing the job's rules", done.error());
  tell_release(context, request, reply);
  co_return 0;
}

}  // namespace

io::Task<Result<schema::JobDevices>> fetch_devices(Context& context, JobName job) {
  schema::JobDevices devices;
  const std::string path = std::format("/v1/job/{}/devices", http::percent_encode(job.id));
  STEPPE_CO_TRY_VOID(co_await context.get_into(path, in_space(job.space), &devices));
  co_return devices;
}

void show_fleet(Context& context, const schema::JobDevices& devices) {
  std::map<uint64_t, int, std::greater<>> counts;
  std::vector<Row> rows;
  size_t troubled = 0;
  for (const schema::JobDevice& device : devices.devices()) {
    if (device.has_version()) ++counts[device.version()];
    const std::string& state = device.state();
    const bool needs_attention = state == "failing" || state == "left-behind" || state == "not-running";
    if (needs_attention && ++troubled <= kMostDevicesShown) rows.push_back(device_row(device));
  }

  std::vector<std::string> parts;
  parts.reserve(counts.size());
  for (const auto& [version, count] : counts) parts.push_back(std::format("{} on version {}", count, version));
  context.ui().line("\n" + context.ui().bold("Devices") + "\n" +
                    (parts.empty() ? "None runs the job" : join(parts, ", ")));
  if (!rows.empty()) context.ui().line(device_table(std::move(rows)));
  if (troubled > kMostDevicesShown)
    context.ui().line(std::format("and {} more: see {}", troubled - kMostDevicesShown,
                                  CommandLine("job devices").in(context.options().space).quoted(context.program())));
  show_version_rules(context, devices);
}

std::vector<Command> job_device_rows() {
  const Spec remove{"remove", kSwitch, "remove the rule that has these selectors"};
  return {
      {"job devices", "<job>", "list which version each node runs, and why", {kJson}, job_devices},
      {"job hold", "<job>", "keep devices on a version of a system job; without selectors, all of them",
       with_selector_flags({{"version", kText, "which version (default: the one that they run)"}, remove}),
       change_version_rule<RuleKind::kHold>},
      {"job release", "<job>", "give devices a version of a system job; without selectors, all that are not held",
       with_selector_flags({{"version", kText, "which version (default: the newest)"},
                            {"follow", kSwitch, "give them every later version too"},
                            remove}),
       change_version_rule<RuleKind::kRelease>},
  };
}

}  // namespace steppe::cli
