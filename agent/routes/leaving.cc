#include "agent/routes/leaving.h"

#include <algorithm>
#include <map>

#include "agent/schema/nodes.pb.h"

namespace steppe::agent {
namespace {

constexpr Duration kOwnDrainLook = std::chrono::milliseconds(500);
constexpr Duration kOwnDrainUnanswered = std::chrono::seconds(30);
constexpr Duration kOwnDrainOverdue = std::chrono::minutes(1);  // tasks end within their kill_timeout

}  // namespace

io::Task<Result<>> drain_own_node(io::Loop& loop, endpoint::Caller& servers, log::Logger logger, OwnDrain drain,
                                  std::stop_token stop) {
  schema::NodeDrainSelfRequest request;
  request.set_node_id(drain.node_id);
  request.set_secret_id(drain.node_secret.reveal());
  request.set_begin(true);
  request.set_deadline(drain.deadline.count());
  request.set_ignore_system_jobs(drain.ignore_system_jobs);
  const MonoTime began = loop.now();
  MonoTime answered = began;
  std::map<std::string, std::string> told;  // by alloc
  while (true) {
    const endpoint::CallContext context{.home = &loop,
                                        .token = drain.node_secret,
                                        .peer = {.role = endpoint::CertificateRole::kClient},
                                        .deadline = {answered + kOwnDrainUnanswered, stop}};
    const auto reply = co_await servers.call<endpoint::Method::kNodeDrainSelf>(request, context);
    if (reply.ok()) {
      if (!(*reply)->draining()) co_return Result<>();
      request.set_begin(false);
      answered = loop.now();
      for (const schema::DrainWait& wait : (*reply)->waits()) {
        if (std::exchange(told[wait.alloc_id()], wait.reason()) != wait.reason())
          logger.info("the drain waits", {{"for", wait.name()}, {"alloc_id", wait.alloc_id()}, {"why", wait.reason()}});
      }
    } else {
      const Code code = reply.error().code();
      const bool for_good = code == Code::kNotFound || code == Code::kDenied || code == Code::kUnsupported;
      if (for_good || loop.now() - answered >= kOwnDrainUnanswered) co_return Error(reply.error());
    }
    if (drain.deadline != Duration::zero() &&
        loop.now() - began - kOwnDrainOverdue > std::max(drain.deadline, Duration::zero()))
      co_return Error(Code::kTimeout, "its deadline is over");
    STEPPE_CO_TRY_VOID(co_await io::sleep_for(loop, kOwnDrainLook, stop));
  }
}

}  // namespace steppe::agent
