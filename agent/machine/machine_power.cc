// Has MachineApi's part in switching machines on: it wakes others, and gives its own machine a cold start.
#include <format>

#include "agent/machine/machine_api.h"
#include "agent/machine/profile_store.h"
#include "agent/machine/wake_on_lan.h"
#include "agent/schema/machine.pb.h"
#include "init/control/cold_start.h"
#include "init/io/wait.h"

namespace steppe::machine_api {

// The next start still notices arguments that are not arranged for, and reboots once more for them.
io::Task<void> MachineApi::arrange_next_start() {
  auto work = [root = options_.root + "/"] { return ProfileStore(root).arrange_arguments(); };
  const Result<> arranged = co_await io::run_blocking(loop_, work);
  if (!arranged.ok()) logger_.warn("the next start lacks its kernel arguments", {{"error", arranged.error()}});
}

io::Task<endpoint::Outcome<>> MachineApi::cold_start(const schema::MachineEndRequest& request, const Call& call,
                                                     schema::MachineEndReply& reply) {
  STEPPE_CO_TRY_VOID(guard());
  const std::string root = options_.root + "/";
  STEPPE_CO_TRY_VOID(co_await io::run_blocking(loop_, [&root] { return control::ask_for_cold_start(root); }));

  const Outcome<> ended = co_await end(control::Ending::kPowerOff, request, call, reply);
  if (!ended.ok()) {
    control::cancel_cold_start(root);
    co_return ended;
  }
  reply.set_summary(
      std::format("the machine powers off, and its clock switches it on {} seconds later", control::kColdStartSeconds));
  co_return Outcome<>();
}

io::Task<endpoint::Outcome<>> MachineApi::follow_power_order(const schema::WakeOrder& order, const Call& call,
                                                             schema::WakeAnswer& answer) {
  if (!order.cold_start()) {
    STEPPE_CO_TRY_VOID(co_await send_wake_packets(loop_, order.target(), answer));
    co_return Outcome<>();
  }

  STEPPE_CO_TRY_VOID(guard());
  if (!options_.obeys_servers) {
    co_return endpoint::Failure(403, Code::kDenied,
                                "without ACLs a machine takes verbs through other agents only where its agent's "
                                "configuration has machine_api = \"open\"");
  }

  schema::MachineEndRequest request;
  request.set_reason("a cold start");
  schema::MachineEndReply reply;
  co_return co_await cold_start(request, call, reply);
}

}  // namespace steppe::machine_api
