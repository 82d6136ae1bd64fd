// Has the four ways in which PowerEndpoint switches a machine.
#include <format>

#include "agent/os/power/controller_link.h"
#include "agent/os/power/power_endpoint.h"
#include "agent/schema/api.pb.h"
#include "agent/server/jobs/job_endpoint.h"
#include "agent/state/tables/tables.h"
#include "init/base/text.h"

namespace steppe::power {
namespace {

constexpr size_t kMostNeighboursAsked = 8;
constexpr size_t kEnoughSenders = 2;  // One may have the same addresses on another network.
constexpr Duration kNeighbourPatience = std::chrono::seconds(5);
constexpr Duration kColdStartPatience = std::chrono::minutes(2);
constexpr const char* kNameAControl = "`steppe machine power set` names a controller or a job for it";

}  // namespace

endpoint::Failure controller_failure(const std::string& url, const Error& error) {
  const bool may_pass = error.code() == Code::kUnavailable || error.code() == Code::kTimeout;
  return {may_pass ? 500 : 400, may_pass ? Code::kIo : Code::kInvalid,
          std::format("the controller {}: {}", url, error.message())};
}

endpoint::CallContext PowerEndpoint::as_server(Duration limit) {
  return {.home = &core_.loop,
          .peer = {.role = endpoint::CertificateRole::kServer},
          .deadline = io::Deadline::in(core_.loop, limit, stop_.get_token())};
}

PowerEndpoint::Done PowerEndpoint::by_control(const Target& target, Action action, schema::PowerReply& reply) {
  const std::optional<schema::PowerControl> control = tables::kPowerControls.find(core_.store.snapshot(), target.name);
  if (!control) co_return endpoint::rpc_error(std::format("the row of {} is damaged: {}", target.name, kNameAControl));

  core_.log.info("a machine's power is switched", {{"machine", target.name}, {"cycle", action == Action::kCycle}});
  if (control->has_job()) co_return co_await by_job(target, control->job(), action, reply);

  if (!switching_.insert(target.name).second) co_return endpoint::too_many(target.name + " is being switched already");
  const endpoint::Outcome<> done = co_await by_redfish(target, control->redfish(), action, reply);
  switching_.erase(target.name);
  co_return done;
}

PowerEndpoint::Done PowerEndpoint::by_redfish(const Target& target, const schema::RedfishControl& control,
                                              Action action, schema::PowerReply& reply) {
  STEPPE_CO_TRY(Secret password, stored_password(target.name));
  ControllerLink link({core_.loop, network_, core_.rng, stop_.get_token()}, control, std::move(password));
  Redfish redfish(core_.loop, std::bind_front(&ControllerLink::exchange, &link));

  const std::vector<rollout::Seat> seats = seats_();
  const rollout::Seat* seat = seat_of(seats, target);
  const auto steps = seat != nullptr && seat->leads ? Redfish::Steps::kOneRequest : Redfish::Steps::kAny;
  io::Task<Result<std::string>> request =
      action == Action::kOn ? redfish.power_on(control.system()) : redfish.power_cycle(control.system(), steps);

  const Result<std::string> done = co_await std::move(request);
  if (!done.ok()) co_return controller_failure(control.url(), done.error());
  reply.set_summary(std::format("The controller of {} {}", target.name, *done));
  co_return endpoint::Outcome<>();
}

PowerEndpoint::Done PowerEndpoint::by_job(const Target& target, const schema::JobControl& control, Action action,
                                          schema::PowerReply& reply) {
  schema::JobDispatchRequest request;
  request.set_job_id(control.job_id());
  *request.mutable_meta() = control.meta();
  (*request.mutable_meta())["action"] = action == Action::kOn ? "on" : "cycle";
  (*request.mutable_meta())["machine"] = target.name;

  // A machine that hangs may still count as ready, and would never run the job.
  server::JobEndpoint jobs(core_);
  schema::JobDispatchReply dispatched;
  const endpoint::Outcome<> done =
      co_await jobs.dispatch_avoiding(control.namespace_(), target.name, request, dispatched);
  if (!done.ok())
    co_return endpoint::rpc_error(std::format("the job {}: {}", control.job_id(), done.error().message()));

  reply.set_dispatched_job_id(dispatched.dispatched_job_id());
  reply.set_namespace_(control.namespace_());
  reply.set_summary(std::format("The job {} switches {} {}", dispatched.dispatched_job_id(), target.name,
                                action == Action::kOn ? "on" : "off and on"));
  co_return endpoint::Outcome<>();
}

PowerEndpoint::Done PowerEndpoint::by_wake_on_lan(const Target& target, schema::PowerReply& reply) {
  if (target.wake.macs().empty() || target.wake.addresses().empty())
    co_return endpoint::bad_request(
        std::format("no wired network card of {} is known: {}", target.name, kNameAControl));

  schema::WakeOrder order;
  *order.mutable_target() = target.wake;
  std::vector<std::string> senders;
  std::string failure;
  const std::vector<Neighbour> neighbours = neighbours_of(core_.store.snapshot(), target, kMostNeighboursAsked);
  for (const Neighbour& neighbour : neighbours) {
    order.set_node_id(neighbour.node_id);
    const auto answer = co_await nodes_.call<endpoint::Method::kClientWake>(order, as_server(kNeighbourPatience));
    if (!answer.ok() && failure.empty()) failure = std::format(" ({}: {})", neighbour.name, answer.error().message());
    if (!answer.ok() || (*answer)->links().empty()) continue;

    senders.push_back(std::format("{} on {}", neighbour.name, (*answer)->links(0)));
    if (senders.size() == kEnoughSenders) break;
  }

  if (senders.empty()) {
    co_return endpoint::bad_request(
        std::format("no node of the datacenter {} can send wake-on-LAN to the network of {}, where {} was{}: {}",
                    target.wake.datacenter(), target.wake.addresses(0), target.name, failure, kNameAControl));
  }
  core_.log.info("wake-on-LAN was sent", {{"machine", target.name}, {"by", join(senders, ", ")}});
  reply.set_summary(std::format("Wake-on-LAN for {} was sent by {}", target.name, join(senders, " and ")));
  co_return endpoint::Outcome<>();
}

PowerEndpoint::Done PowerEndpoint::by_cold_start(const Target& target, schema::PowerReply& reply) {
  std::string why = "it is " + target.status;
  if (target.is_up()) {
    schema::WakeOrder order;
    order.set_node_id(target.node_id);
    order.set_cold_start(true);
    const auto answer = co_await nodes_.call<endpoint::Method::kClientWake>(order, as_server(kColdStartPatience));
    if (answer.ok()) {
      reply.set_summary(target.name + " powers off in order, and its clock's alarm switches it on again");
      co_return endpoint::Outcome<>();
    }
    why = answer.error().message();
  }

  co_return endpoint::bad_request(
      std::format("{} cannot give itself a cold start ({}): {}. If it is off, `steppe machine "
                  "poweron` sends wake-on-LAN",
                  target.name, why, kNameAControl));
}

}  // namespace steppe::power
