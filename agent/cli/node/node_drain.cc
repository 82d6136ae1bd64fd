#include <unistd.h>

#include <format>
#include <map>
#include <utility>

#include "agent/cli/node/commands.h"
#include "agent/cli/core/show.h"
#include "agent/cli/core/terminal.h"
#include "agent/cli/node/drain_data.h"
#include "agent/model/advice/command_line.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/codec.h"
#include "agent/schema/conditions.pb.h"
#include "agent/schema/homes.pb.h"
#include "agent/schema/node.pb.h"
#include "agent/schema/nodes.pb.h"
#include "agent/schema/rpc.pb.h"
#include "init/base/text.h"

namespace steppe::cli {

namespace {

constexpr Duration kDefaultDeadline = std::chrono::hours(1);
constexpr Duration kLook = std::chrono::seconds(2);  // The reasons of a wait change without an index.

Result<> check_drain_flags(const Flags& flags) {
  const bool enable = flags.on("enable"), disable = flags.on("disable");
  if (enable && disable) return Error(Code::kInvalid, "The '-enable' and '-disable' flags can't be combined");
  if (!enable && !disable && !flags.on("monitor")) return Error(Code::kInvalid, "Either the '-enable' or '-disable' flag must be set, unless using '-monitor'");
  if (flags.on("detach") && flags.on("monitor")) return Error(Code::kInvalid, "The -monitor flag can't be combined with -detach");
  for (const char* name : {"deadline", "force", "no-deadline", "ignore-system", "move-data"}) {
    if (flags.given(name) && !enable) return Error(Code::kInvalid, std::format("-{} configures a drain: it goes with -enable only", name));
  }
  if (flags.on("force") && flags.on("move-data")) return Error(Code::kInvalid, "-move-data can't be combined with -force");
  if (flags.on("keep-ineligible") && !disable) return Error(Code::kInvalid, "-keep-ineligible goes with -disable only: a node that drains is ineligible anyway");
  if (flags.on("force") && (flags.given("deadline") || flags.on("no-deadline"))) return Error(Code::kInvalid, "-deadline and -no-deadline can't be combined with -force");
  if (flags.given("deadline") && flags.on("no-deadline")) return Error(Code::kInvalid, "-deadline and -no-deadline can't be combined");
  if (flags.words().size() > 1 || flags.words().empty() != flags.on("self")) return Error(Code::kInvalid, "Node ID must be specified if -self isn't being used");
  return {};
}

// As the API wants it: -1 ns stops all at once, 0 sets no end.
Result<int64_t> deadline_of(const Flags& flags) {
  if (flags.on("force")) return -1;
  if (flags.on("no-deadline")) return 0;
  if (!flags.given("deadline")) return flags.on("move-data") ? 0 : kDefaultDeadline.count();
  const Result<Duration> given = parse_duration(flags.text("deadline"));
  if (!given.ok() || given->count() <= 0) {
    return Error(Code::kInvalid, std::format("invalid value \"{}\" for flag -deadline: expected a positive duration such as 30m or 1h", flags.text("deadline")));
  }
  return given->count();
}

Result<> fill_meta(const Flags& flags, schema::NodeUpdateDrainRequest& request) {
  if (flags.on("move-data")) (*request.mutable_meta())["move_data"] = "true";
  if (flags.given("m")) (*request.mutable_meta())["message"] = flags.text("m");
  for (const std::string& pair : flags.list("meta")) {
    const size_t equals = pair.find('=');
    if (equals == std::string::npos || equals == 0) return Error(Code::kInvalid, std::format("invalid value \"{}\" for flag -meta: expected key=value", pair));
    (*request.mutable_meta())[pair.substr(0, equals)] = pair.substr(equals + 1);
  }
  return {};
}

bool over(const schema::Allocation& alloc) {
  const std::string& status = alloc.client_status();
  return status == "complete" || status == "failed" || status == "lost";
}

// Tells what a drain does to the node's allocations, each change once.
class DrainTeller {
 public:
  explicit DrainTeller(Context& context) : context_(context) {}

  void tell(std::string_view text) { context_.ui().line(std::format("{}: {}", date(context_.now_ns()), text)); }

  // How many of those that were told to stop still run.
  size_t look(const schema::NodeAllocsReply& reply) {
    size_t ending = 0;
    for (const schema::Allocation& alloc : reply.allocs()) {
      const bool stops = alloc.desired_status() != "run";
      ending += stops && !over(alloc);
      const bool migrates = alloc.desired_transition().migrate();
      const auto [known, fresh] = known_.emplace(alloc.id(), Known{alloc.client_status(), stops, migrates});
      if (fresh) continue;
      if (migrates && !known->second.migrates) tell(std::format("Alloc \"{}\" marked for migration", alloc.id()));
      if (stops && !known->second.stops) tell(std::format("Alloc \"{}\" draining", alloc.id()));
      if (known->second.status != alloc.client_status()) tell(std::format("Alloc \"{}\" status {} -> {}", alloc.id(), known->second.status, alloc.client_status()));
      known->second = {alloc.client_status(), stops, migrates};
    }
    return ending;
  }

  // Allocations that are held for one reason share a line.
  void look(const schema::NodeDrainStatusReply& reply) {
    std::map<std::string, std::vector<std::string>> news;
    for (const schema::DrainWait& wait : reply.waits()) {
      if (std::exchange(reasons_[wait.alloc_id()], wait.reason()) == wait.reason()) continue;
      news[wait.reason()].push_back(wait.alloc_id().empty() ? "?" : std::format("{} ({})", wait.name(), short_id(wait.alloc_id(), false)));
    }
    for (const auto& [reason, names] : news) tell(std::format("Waiting for {}: {}", join(names, ", "), reason));
  }

 private:
  struct Known {
    std::string status;
    bool stops = false, migrates = false;
  };
  Context& context_;
  std::map<std::string, Known> known_;
  std::map<std::string, std::string> reasons_;
};

// A plain drain moves no data. On standard error, because scripts read the other lines.
io::Task<void> warn_of_volumes(Context& context, std::string node_id) {
  http::Query query = in_space("*");
  query.add("type", "host");
  query.add("node_id", node_id);
  const auto listed = co_await get_data(context, "/v1/volumes", std::move(query), "[*HostVolumeStub");
  if (!listed.ok() || listed->list() == nullptr) co_return;

  for (const gotemplate::Value& volume : *listed->list()) {
    if (text_in(volume, "State") != "ready") continue;
    const std::string name = text_in(volume, "Name");
    CommandLine move("volume move");
    move.in(text_in(volume, "Namespace")).option("-node", short_id(node_id, false)).operand(name).placeholder("NODE");
    context.ui().warn(printable(std::format("Volume {} stays on this node, and jobs that need it wait. To move it: {}",
                                            name, move.text(context.program()))));
  }
}

// The prediction of a node's loss also tells which instances fit nowhere else. Nomad lacks the route.
io::Task<void> warn_of_no_room(Context& context, std::string node_id) {
  http::Query query;
  query.add("namespace", "*");
  query.add("without", node_id);
  schema::ConditionListReply reply;
  if (!(co_await context.get_into("/v1/conditions", std::move(query), &reply)).ok()) co_return;

  for (const schema::NodeLossEffect& effect : reply.without().effects()) {
    if (effect.condition().kind() == "no-room") context.ui().warn(printable("Warning: " + effect.condition().cause()));
  }
}

// Nomad lacks the route.
io::Task<void> warn_of_homes(Context& context, const Flags& flags, std::string node_id) {
  schema::HomeListReply homes;
  if (!(co_await context.get_into(std::format("/v1/node/{}/homes", node_id), {}, &homes)).ok()) co_return;

  for (const std::string& warning : homes.downtime_warnings()) context.ui().warn(printable("Warning: " + warning));
  if (flags.on("move-data") || homes.data_warnings().empty()) co_return;
  for (const std::string& warning : homes.data_warnings()) context.ui().warn(printable("Warning: " + warning));
  context.ui().warn("With -move-data, a drain takes volumes and host paths along");
}

io::Task<int> follow_drain(Context& context, const Flags& flags, std::string node_id) {
  const bool with_waits = flags.on("verbose") || is_terminal(STDOUT_FILENO);  // scripts know Nomad's lines alone
  DrainTeller teller(context);
  const std::string node_path = "/v1/node/" + node_id, allocs_path = node_path + "/allocations";
  for (bool drained = false;; co_await context.await_news(kLook, {node_path, allocs_path})) {
    // A drain whose deadline has come ends as it marks the allocations that are left, so they are read after the node.
    schema::Node node;
    Result<> got = co_await context.get_into(node_path, {}, &node);
    if (!got.ok()) co_return fail(context, "reading node", got.error());
    schema::NodeAllocsReply allocs;
    got = co_await context.get_into(allocs_path, {}, &allocs, "Allocs");
    if (!got.ok()) co_return fail(context, "reading allocations", got.error());
    const std::string& status = node.last_drain().status();
    const bool over = !node.has_drain_strategy();
    if (over && !drained) teller.tell(status == "complete" ? std::format("Drain complete for node {}", node_id) : status == "canceled" ? std::format("Drain canceled for node {}", node_id) : std::format("No drain strategy set for node {}", node_id));
    drained = over;
    const size_t ending = teller.look(allocs);
    if (!over && !with_waits) continue;
    if (!over) {
      schema::NodeDrainStatusReply waits;
      got = co_await context.get_into(std::format("/v1/node/{}/drain", node_id), {}, &waits);
      if (got.ok()) teller.look(waits);  // Nomad does not say
      continue;
    }
    if (status != "complete") co_return 0;
    if (ending > 0) continue;
    teller.tell(std::format("All allocations on node \"{}\" have stopped", node_id));
    co_return 0;
  }
}

}  // namespace

io::Task<int> node_drain(Context& context, const Flags& flags) {
  schema::NodeUpdateDrainRequest request;
  if (Result<> checked = check_drain_flags(flags); !checked.ok()) co_return misused(context, checked.error().message());
  if (Result<> meta = fill_meta(flags, request); !meta.ok()) co_return usage(context, meta.error().message());
  const Result<int64_t> deadline = deadline_of(flags);
  if (!deadline.ok()) co_return usage(context, deadline.error().message());
  Result<std::string> id = Error(Code::kInvalid, "");
  if (flags.on("self")) id = co_await own_node(context);
  else id = co_await find_node(context, flags.words()[0]);
  if (!id.ok()) co_return usage(context, id.error().message());
  if (flags.on("enable") || flags.on("disable")) {
    if (flags.on("move-data")) {
      const Result<> announced = co_await announce_data_moves(context, *id);
      if (!announced.ok()) co_return fail(context, "listing the node's data", announced.error());
    }
    if (flags.on("enable")) co_await warn_of_homes(context, flags, *id);
    if (flags.on("enable")) co_await warn_of_no_room(context, *id);
    request.set_node_id(*id);
    if (flags.on("enable")) {
      request.mutable_drain_spec()->set_deadline(*deadline);
      request.mutable_drain_spec()->set_ignore_system_jobs(flags.on("ignore-system"));
    } else {
      request.set_mark_eligible(!flags.on("keep-ineligible"));
    }
    schema::NodeDrainReply reply;
    Result<> put = co_await context.put_into(std::format("/v1/node/{}/drain", *id), {}, request, &reply);
    if (!put.ok()) co_return fail(context, "updating drain specification", put.error());
    if (flags.on("enable") && !flags.on("move-data")) co_await warn_of_volumes(context, *id);
    const std::string done = std::format("Node \"{}\" drain strategy {}", *id, flags.on("enable") ? "set" : "unset");
    const bool follow = flags.on("enable") && !flags.on("detach");
    if (!follow) {
      context.ui().line(done);
      co_return 0;
    }
    const std::string now = date(context.now_ns());
    context.ui().line(std::format("{}: Ctrl-C to stop monitoring: will not cancel the node drain\n{}: {}", now, now, done));
  } else {
    context.ui().line(std::format("{}: Monitoring node \"{}\": Ctrl-C to detach monitoring", date(context.now_ns()), *id));
  }
  if (flags.on("move-data")) {
    const Result<> moved = co_await follow_data_moves(context, *id);
    if (!moved.ok()) co_return fail(context, "moving the node's data", moved.error());
  }
  co_return co_await follow_drain(context, flags, *id);
}

}  // namespace steppe::cli
