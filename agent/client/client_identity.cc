// Which node this client is, when the servers know better than its disk (decision 0046).
#include <format>

#include "agent/client/client.h"
#include "agent/client/node_home.h"
#include "agent/schema/node.pb.h"

namespace steppe::client {
namespace {

constexpr Duration kRefusalRepeated = std::chrono::minutes(5);

}  // namespace

io::Task<void> Client::look_at_home() {
  if (config_.run.empty()) co_return;
  doubted_ = co_await away_from_home(loop_, {config_.hardware, config_.state_dir});
  if (doubted_) {
    logger_.warn(
        "this node's state was written on another machine or in another directory, or was refused before: "
        "no task is started until the servers say that it is no copy");
  } else {
    co_await note_home();
  }
}

io::Task<void> Client::note_home() {
  const Result<> kept = co_await keep_home(loop_, {config_.hardware, config_.state_dir, refused_});
  if (!kept.ok()) logger_.warn("the location of this node's state was not saved", {{"error", kept.error()}});
}

io::Task<Result<ServerLink::Registered>> Client::register_as_whom_we_are() {
  while (true) {
    const bool fresh = !registered_.is_set();
    servers_.hello = {.run = config_.run,
                      .hardware = config_.hardware,
                      .fresh = fresh,
                      .blank = fresh && !doubted_ && allocs_.empty(),
                      .doubted = doubted_};
    const io::Deadline deadline = io::Deadline::in(loop_, kCallLimit, scope_.token());
    STEPPE_CO_TRY(const ServerLink::Registered answer, co_await servers_.register_node(context_->node, deadline));
    if (answer.other_id.empty()) {
      if (std::exchange(doubted_, false)) {
        co_await note_home();
        co_await restore();
      }
      co_return answer;
    }
    if (!servers_.hello.blank || answer.other_id == identity_.id || !Uuid::parse(answer.other_id).ok())
      co_return Error(Code::kCorrupt, "the servers want this node to be another one, which it cannot");
    const NodeIdentity other{answer.other_id, answer.other_secret};
    STEPPE_CO_TRY_VOID(co_await keep_identity(loop_, *store_, config_.state_dir, other));
    identity_ = other;
    auto node = std::make_shared<schema::Node>(*context_->node);
    node->set_id(other.id);
    node->set_secret_id(other.secret);
    (*node->mutable_attributes())["unique.host_id"] = other.id;
    context_->node = std::move(node);
    logger_.info("this machine takes the place of a node that the cluster knows", {{"node_id", other.id}});
  }
}

// The agent goes on: its machine can be asked, and wiped, through it.
io::Task<void> Client::stand_refused(Error why) {
  refused_ = true;
  heartbeat_ok_ = false;
  for (auto& [id, alloc] : allocs_) alloc->request_stop(TaskMachine::KillMode::kNoDelay);
  co_await note_home();
  const std::string advice = std::format(
      "to make it a node of its own, stop the agent and remove {} (on a Steppe machine: `steppe machine wipe`); to "
      "make it "
      "that node, stop the other one and start this agent again",
      config_.state_dir);
  do {
    logger_.error("this node is refused and runs no tasks", {{"why", why.message()}, {"what_to_do", advice}});
  } while ((co_await io::sleep_for(loop_, kRefusalRepeated, scope_.token())).ok());
}

}  // namespace steppe::client
