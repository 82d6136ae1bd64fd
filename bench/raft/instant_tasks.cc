#include "bench/raft/instant_tasks.h"

#include <google/protobuf/unknown_field_set.h>

#include "agent/schema/alloc.pb.h"
#include "agent/schema/nodes.pb.h"
#include "agent/schema/services.pb.h"
#include "agent/schema/tenancy.pb.h"

namespace steppe::bench {
namespace {

using endpoint::Method;

constexpr Duration kLongestCall = std::chrono::minutes(6), kBeforeRetry = std::chrono::seconds(1);

// As a real client reports a task that has started.
void set_started(WallTime now, schema::Allocation& report) {
  report.set_client_description("Tasks are running");
  schema::TaskState& task = (*report.mutable_task_states())["t"];
  task.set_state("running");
  task.set_started_at(now.unix_ns);
  task.clear_events();
  for (const auto& [type, text] : {std::pair{"Received", "Task received by client"},
                                   {"Task Setup", "Building Task Directory"},
                                   {"Started", "Task started by client"}}) {
    schema::TaskEvent& event = *task.add_events();
    event.set_type(type);
    event.set_time(now.unix_ns);
    event.set_display_message(text);
  }
}

std::string report_of(const schema::Allocation& alloc, WallTime now) {
  static schema::Allocation report;  // keeps its memory
  report.set_id(alloc.id());
  report.set_node_id(alloc.node_id());
  report.set_job_id(alloc.job_id());
  report.set_client_status(alloc.desired_status() == "run" ? "running" : "complete");
  set_started(now, report);
  return report.SerializeAsString();
}

}  // namespace

InstantTasks::InstantTasks(io::Loop& loop, endpoint::Caller& servers, std::string node_id, std::string secret,
                           Kind kind)
    : loop_(loop), servers_(servers), node_id_(std::move(node_id)), secret_(std::move(secret)), kind_(kind) {}

endpoint::CallContext InstantTasks::context() const {
  return {.home = &loop_,
          .token = Secret(secret_),
          .peer = {.role = endpoint::CertificateRole::kClient},
          .deadline = io::Deadline::in(loop_, kLongestCall, stop_)};
}

template <class Request>
Request InstantTasks::from_this_node() const {
  Request request;
  request.set_node_id(node_id_);
  request.set_secret_id(secret_);
  return request;
}

io::Task<void> InstantTasks::run(std::stop_token stop) {
  stop_ = std::move(stop);
  while (!stop_.stop_requested()) {
    Result<> done = co_await read_all();
    while (done.ok()) done = co_await follow();
    (void)co_await io::sleep_for(loop_, kBeforeRetry, stop_);
  }
}

io::Task<Result<>> InstantTasks::read_all() {
  const auto whole =
      co_await servers_.call<Method::kNodeGetClientAllocs>(from_this_node<schema::NodeSpecificRequest>(), context());
  if (!whole.ok()) co_return Error(whole.error());

  auto history = from_this_node<schema::NodeHistoryRequest>();
  std::vector<std::string> news;
  for (const auto& [id, index] : (*whole)->allocs()) {
    history.add_alloc_ids(id);
    const auto known = list_.listed().allocs.find(id);
    if (known == list_.listed().allocs.end() || known->second != index) news.push_back(id);
  }
  (void)co_await servers_.call<Method::kNodeHistory>(history, context());

  STEPPE_CO_TRY_VOID(co_await fetch_and_report(std::move(news), {}));
  list_.replace(**whole);
  co_return Result<>();
}

io::Task<Result<>> InstantTasks::follow() {
  auto request = from_this_node<schema::AllocChangesRequest>();
  request.mutable_query()->set_min_query_index(list_.listed().index);
  request.set_digest(list_.digest());
  auto changes = co_await servers_.call<Method::kNodeAllocChanges>(request, context());
  if (!changes.ok()) co_return Error(changes.error());

  std::vector<std::string> missing, reports;
  for (const schema::ChangedAlloc& changed : (*changes)->changed()) {
    static schema::Allocation alloc;
    if (changed.alloc().empty() || !alloc.ParseFromString(changed.alloc())) missing.push_back(changed.id());
    else reports.push_back(report_of(alloc, loop_.wall()));
  }
  STEPPE_CO_TRY_VOID(co_await fetch_and_report(std::move(missing), std::move(reports)));

  const bool whole = list_.apply(*std::move(changes));
  list_.drop_received();
  if (!whole) co_return co_await read_all();
  co_return Result<>();
}

io::Task<Result<>> InstantTasks::read_variable(const schema::Allocation& alloc) {
  schema::SignIdentitiesRequest request;
  request.set_alloc_id(alloc.id());
  request.set_secret_id(secret_);
  request.set_task("t");
  request.add_names("default");
  const auto tokens = co_await servers_.call<Method::kAllocSignIdentities>(request, context());
  if (!tokens.ok()) co_return Error(tokens.error());

  schema::VariableWatchRequest watch;
  schema::VariableAsk& ask = *watch.add_asks();
  ask.set_namespace_("default");
  ask.set_path("nomad/jobs");
  endpoint::CallContext as_task = context();
  as_task.token = Secret((*tokens)->tokens(0));
  const auto read = co_await servers_.call<Method::kVariablesWatch>(watch, std::move(as_task));
  if (!read.ok()) co_return Error(read.error());

  if ((*read)->found(0).variables().empty()) co_return Error(Code::kDenied, "the task did not get its variable");
  co_return Result<>();
}

io::Task<Result<>> InstantTasks::start_applications(const std::vector<std::string>& reports) {
  auto services = from_this_node<schema::CatalogReportRequest>();
  for (const std::string& report : reports) {
    schema::Allocation alloc;
    if (!alloc.ParseFromString(report) || alloc.client_status() != "running") continue;
    STEPPE_CO_TRY_VOID(co_await read_variable(alloc));

    schema::ServiceSet& set = *services.add_sets();
    set.set_id(alloc.id());
    set.set_namespace_("default");
    set.set_job_id(alloc.job_id());
    set.set_node_id(node_id_);
    schema::ServiceInstance& service = *set.add_services();
    service.set_id("_nomad-task-" + alloc.id());
    service.set_name(alloc.job_id());
    service.set_provider("consul");
    service.set_address("10.0.0.1");
  }

  const auto sent = co_await servers_.call<Method::kCatalogReport>(services, context());
  co_return sent.ok() ? Result<>() : Result<>(Error(sent.error()));
}

io::Task<Result<>> InstantTasks::fetch_and_report(std::vector<std::string> ids, std::vector<std::string> reports) {
  if (!ids.empty()) {
    schema::AllocsGetRequest request;
    request.set_secret_id(secret_);
    request.mutable_alloc_ids()->Assign(ids.begin(), ids.end());
    const auto fetched = co_await servers_.call<Method::kAllocGetAllocs>(request, context());
    if (!fetched.ok()) co_return Error(fetched.error());
    for (const schema::Allocation& alloc : (*fetched)->allocs()) reports.push_back(report_of(alloc, loop_.wall()));
  }
  if (reports.empty()) co_return Result<>();
  if (kind_ == Kind::kApplication) STEPPE_CO_TRY_VOID(co_await start_applications(reports));

  auto update = from_this_node<schema::AllocUpdateRequest>();
  auto* encoded = schema::AllocUpdateRequest::GetReflection()->MutableUnknownFields(&update);
  for (std::string& report : reports)
    *encoded->AddLengthDelimited(schema::AllocUpdateRequest::kAllocFieldNumber) = std::move(report);
  const auto sent = co_await servers_.call<Method::kNodeUpdateAlloc>(update, context());
  co_return sent.ok() ? Result<>() : Result<>(Error(sent.error()));
}

}  // namespace steppe::bench
