#include "agent/server/jobs/model_lookups.h"

#include <algorithm>
#include <format>

#include "agent/model/advice/command_line.h"
#include "agent/server/tenancy/variable_rules.h"

namespace steppe::server {
namespace {

constexpr Duration kAllModelLookups = std::chrono::seconds(50);
constexpr size_t kMaxHubTokenBytes = 4096;

Result<Secret> read_hub_token(Core& core, const endpoint::Call& call, const TokenPlace& place) {
  const endpoint::Identity& caller = call.identity();
  const bool may_submit = caller.allows(endpoint::Capability::kSubmitJob, call.space());
  if (!caller.allows_variable(endpoint::VariableAccess::kRead, place.space, place.path) &&
      !(may_submit && place.task_may_read)) {
    const std::string advice =
        std::format(", and nor may the task: {} lets it", CommandLine("job run -grant").in(call.space()).quoted());
    return Error(Code::kDenied,
                 std::format("you may not read the variable {}{}", place.path, place.task_may_read ? "" : advice));
  }

  const state::Snapshot snapshot = core.store.snapshot();
  schema::Variable variable;
  if (const auto row = find_variable(snapshot, place.space, place.path))
    STEPPE_TRY_VOID(open_variable(*core.keyring, *row, variable));

  const auto item = variable.items().find(place.item);
  if (item == variable.items().end())
    return Error(Code::kNotFound, std::format("there is no variable {} with the item \"{}\"", place.path, place.item));

  // It becomes a header.
  const std::string& token = item->second;
  const auto is_visible = [](char c) { return c > ' ' && c < 0x7f; };
  if (token.empty() || token.size() > kMaxHubTokenBytes || !std::ranges::all_of(token, is_visible)) {
    return Error(Code::kInvalid,
                 std::format("the item \"{}\" of the variable {} is no token: it is empty, too long, or "
                             "has a space or a line break",
                             place.item, place.path));
  }
  return Secret(token);
}

// The first node that answers decides, so a Hub that is down is waited for once.
io::Task<void> ask_about_model(Core& core, endpoint::Caller* nodes, const endpoint::Call& call, ModelQuestion& question,
                               io::Deadline deadline) {
  schema::ModelLookupRequest request = question.request;
  if (question.token) {
    const Result<Secret> token = read_hub_token(core, call, *question.token);
    if (!token.ok()) {
      question.answer.set_failure("its token was not read: " + token.error().message());
      co_return;
    }
    request.set_token(token->reveal());
  }

  question.answer.set_failure(
      "a node must ask the Hub, and no ready one of the job's pool and datacenters has the "
      "task's driver");
  if (nodes == nullptr) co_return;

  for (const std::string& node_id : question.nodes) {
    request.set_node_id(node_id);
    const endpoint::CallContext context{
        .home = &core.loop, .peer = {.role = endpoint::CertificateRole::kServer}, .deadline = deadline};
    const auto reply = co_await nodes->call<endpoint::Method::kClientArtifactsLookUpModel>(request, context);
    if (reply.ok()) {
      question.answer = **reply;
      co_return;
    }
    question.answer.set_failure(
        std::format("node {:.8} does not answer, or its agent is too old: {}", node_id, reply.error().message()));
  }
}

}  // namespace

io::Task<void> ask_about_models(Core& core, endpoint::Caller* nodes, const endpoint::Call& call,
                                std::vector<ModelQuestion>& questions) {
  if (questions.empty()) co_return;

  const io::Deadline deadline = io::Deadline::in(core.loop, kAllModelLookups, call.deadline().stop);
  io::Scope scope(core.loop);
  for (ModelQuestion& question : questions) scope.spawn(ask_about_model(core, nodes, call, question, deadline));
  co_await scope.join();
}

}  // namespace steppe::server
