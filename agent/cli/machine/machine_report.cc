// `machine report`. It takes only answers that are listed here, and never a configuration, metadata or a service's log.
#include <algorithm>
#include <array>
#include <format>

#include "agent/cli/core/node_lookup.h"
#include "agent/cli/machine/commands.h"
#include "agent/cli/machine/report_text.h"
#include "agent/schema/codec.h"
#include "agent/schema/machine.pb.h"
#include "agent/schema/node.pb.h"
#include "agent/schema/rpc.pb.h"
#include "agent/schema/stats.pb.h"
#include "init/base/ids.h"
#include "init/io/path_file.h"
#include "init/json/reader.h"

namespace steppe::cli {
namespace {

constexpr std::array<std::string_view, 9> kReportedAttributes = {
    "cpu.", "driver.", "gpu.", "kernel.", "memory.", "numa.", "os.", "platform.dmi.", "steppe.version"};

class HardwareReport {
 public:
  explicit HardwareReport(Context& context) : context_(context) {}

  io::Task<void> add_node(std::string named) {
    schema::Node node;
    const Result<std::string> id = co_await reported_node(std::move(named));
    const Result<> got = id.ok() ? co_await context_.get_into("/v1/node/" + *id, {}, &node) : Result<>(id.error());
    schema::Node shown;
    for (const auto& [key, value] : node.attributes()) {
      if (std::ranges::any_of(kReportedAttributes, [&](std::string_view prefix) { return key.starts_with(prefix); }))
        (*shown.mutable_attributes())[key] = value;
    }
    *shown.mutable_node_resources()->mutable_devices() = node.node_resources().devices();
    for (const schema::NodeEvent& event : node.events()) {
      if (event.subsystem() == "Device") *shown.add_events() = event;
    }
    add("Node", got, schema::write_json(shown));
    if (!got.ok()) co_return;
    http::Query query;
    query.add("node_id", node.id());
    schema::HostStats stats, devices;
    const Result<> read = co_await context_.get_into("/v1/client/stats", std::move(query), &stats);
    *devices.mutable_device_stats() = stats.device_stats();
    add("Sensors", read, schema::write_json(devices));
  }

  io::Task<void> add_machine() {
    schema::MachineInfoReply info;
    const Result<> got = co_await context_.get_into("/v1/machine/info", {}, &info);
    info.clear_name();
    info.clear_last_end();  // it holds the reason that an operator has typed
    add("Machine", got, schema::write_json(info));
    if (!got.ok()) co_return;
    schema::MachineSlotsReply slots;
    Result<> read = co_await context_.get_into("/v1/machine/slots", {}, &slots);
    add("Slots", read, schema::write_json(slots));
    schema::MachineDisksReply disks;
    read = co_await context_.get_into("/v1/machine/disks", {}, &disks);
    for (schema::MachineDisk& disk : *disks.mutable_disks()) disk.clear_serial();
    add("Disks", read, schema::write_json(disks));
    http::Query query;
    query.add("lines", "5000");
    schema::MachineDmesgReply log;
    read = co_await context_.get_into("/v1/machine/dmesg", std::move(query), &log);
    std::string lines;
    for (const schema::MachineLogLine& line : log.lines())
      lines += std::format("[{:5}] {}\n", line.since_boot_us() / 1'000'000, without_secrets(line.text()));
    add("Kernel log", read, lines);
  }

  const std::string& text() const { return text_; }
  const Result<>& outcome() const { return outcome_; }  // an error when no part could be read

 private:
  io::Task<Result<std::string>> reported_node(std::string named) {
    if (!named.empty()) co_return co_await node_by_name_or_id(context_, std::move(named));

    STEPPE_CO_TRY(const std::string self, co_await context_.get("/v1/agent/self"));
    json::Reader reader(self);
    for (json::Kind kind = reader.next(); kind != json::Kind::kEnd && kind != json::Kind::kError;
         kind = reader.next()) {
      if (kind == json::Kind::kKey && reader.text() == "node_id" && reader.next() == json::Kind::kString)
        co_return std::string(reader.text());
    }
    co_return Error(Code::kNotFound, "the agent is not a client");
  }

  void add(std::string_view title, const Result<>& got, const std::string& body) {
    if (got.ok() || text_.empty()) outcome_ = got;
    text_ +=
        std::format("## {}\n{}\n\n", title, got.ok() ? body : "not read: " + without_secrets(got.error().message()));
  }

  Context& context_;
  std::string text_;
  Result<> outcome_;
};

}  // namespace

io::Task<int> machine_report(Context& context, const Flags& flags) {
  if (flags.words().size() > 1) co_return usage(context, "This command takes at most one argument: <path>");
  const std::string path = flags.words().empty() ? "steppe-report.txt" : flags.words()[0];
  HardwareReport report(context);
  co_await report.add_node(flags.text("node"));
  co_await report.add_machine();
  if (!report.outcome().ok()) co_return fail(context, "querying the machine", report.outcome().error());
  const Result<> written = io::create_path(path, report.text());
  if (!written.ok()) co_return fail(context, "writing the report", written.error());
  context.ui().line(
      std::format("Wrote {}. It has no configuration, keys or tokens; it does have network addresses.", path));
  co_return 0;
}

}  // namespace steppe::cli
