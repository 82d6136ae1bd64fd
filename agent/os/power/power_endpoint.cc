#include "agent/os/power/power_endpoint.h"

#include <algorithm>
#include <format>

#include "agent/endpoint/harms.h"
#include "agent/os/power/controller_link.h"
#include "agent/os/rollout/conductor.h"
#include "agent/schema/job.pb.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/core/led.h"
#include "agent/server/core/query.h"
#include "agent/server/keyring/keyring.h"
#include "agent/state/tables/tables.h"

namespace steppe::power {
namespace {

using endpoint::bad_request;
using endpoint::Outcome;

constexpr size_t kMaxCredentialBytes = 256;

bool is_machine_name(std::string_view name) {
  return !name.empty() && name.size() <= 128 && std::ranges::all_of(name, [](char c) { return c > ' ' && c <= '~'; });
}

const char* method_of(const schema::PowerStub& machine) {
  if (machine.control().has_redfish()) return "redfish";
  if (machine.control().has_job()) return "job";
  return machine.wake().macs().empty() || machine.wake().addresses().empty() ? "none" : "wake-on-lan";
}

// A dispatch would find these too, but only when the machine is off and somebody needs it.
Outcome<> check_power_job(const state::Snapshot& snapshot, const schema::JobControl& control) {
  const auto view = snapshot.job(control.namespace_(), control.job_id());
  if (!view)
    return bad_request(std::format("the namespace {} has no job \"{}\"", control.namespace_(), control.job_id()));

  const schema::Job job = view->decode();
  const auto& required = job.parameterized_job().meta_required();
  const auto takes = [&](const std::string& key) {
    return std::ranges::contains(required, key) || std::ranges::contains(job.parameterized_job().meta_optional(), key);
  };
  if (!takes("action") || !takes("machine"))
    return bad_request(std::format("the job {} has to be parameterized, with the meta action and machine", job.id()));

  for (const auto& [key, value] : control.meta()) {
    if (key == "action" || key == "machine") return bad_request(std::format("the meta {} is set by the servers", key));
    if (!takes(key)) return bad_request(std::format("the job {} takes no meta \"{}\"", job.id(), key));
  }
  for (const std::string& key : required) {
    if (key != "action" && key != "machine" && !control.meta().contains(key))
      return bad_request(std::format("the job {} requires the meta {}", job.id(), key));
  }
  return {};
}

}  // namespace

std::unique_ptr<PowerEndpoint> serve_power(server::Core& core, endpoint::Dispatcher& dispatcher,
                                           endpoint::Caller& nodes, io::Network& network,
                                           rollout::Conductor& conductor) {
  auto power = std::make_unique<PowerEndpoint>(core, nodes, network, [&conductor] { return conductor.seats(); });
  power->add_methods(dispatcher);
  conductor.power_cycle = std::bind_front(&PowerEndpoint::revive, power.get());
  return power;
}

void PowerEndpoint::add_methods(endpoint::Dispatcher& dispatcher) {
  using endpoint::Method;
  const server::LedMethods<PowerEndpoint> methods{dispatcher, core_, *this};
  methods.add<Method::kPowerList>(&PowerEndpoint::list);
  methods.add<Method::kPowerSet>(&PowerEndpoint::set);
  methods.add<Method::kPowerRemove>(&PowerEndpoint::remove);
  methods.add<Method::kPowerOn>(&PowerEndpoint::on);
  methods.add<Method::kPowerCycle>(&PowerEndpoint::cycle);
}

Outcome<Target> PowerEndpoint::target_named(const std::string& word) const {
  std::optional<Target> target = find_target(core_.store.snapshot(), word);
  if (target) return *std::move(target);
  return endpoint::Failure(
      404, Code::kNotFound,
      std::format("there is no machine \"{:.128}\": `steppe machine power list` names them", word));
}

bool PowerEndpoint::has_control(const Target& target) const {
  return core_.store.snapshot().item(tables::kPowerControls, target.name).has_value();
}

Outcome<Secret> PowerEndpoint::stored_password(const std::string& name) {
  const state::Snapshot snapshot = core_.store.snapshot();
  const auto item = snapshot.item(tables::kPowerControls, name);
  if (!item) return Secret();

  STEPPE_TRY(server::Keyring::Opened opened, core_.keyring->open_item(tables::kPowerControls, *item));
  return std::move(opened.secret);
}

PowerEndpoint::Done PowerEndpoint::list(const schema::EmptyRequest& request, const Call& call,
                                        schema::PowerListReply& reply) {
  auto look = [&reply](const state::Snapshot& snapshot, std::vector<state::WatchKey>& keys) -> Outcome<uint64_t> {
    reply.clear_machines();
    for (const Target& target : all_targets(snapshot)) {
      schema::PowerStub& machine = *reply.add_machines();
      machine.set_name(target.name);
      machine.set_status(target.status);
      *machine.mutable_wake() = target.wake;
      if (const auto control = tables::kPowerControls.find(snapshot, target.name))
        *machine.mutable_control() = *control;
      machine.set_method(method_of(machine));
    }

    keys = {state::WatchKey::whole(state::Table::kNodes), state::WatchKey::item(tables::kPowerControls, ""),
            state::WatchKey::item(tables::kWakeTargets, "")};
    return std::max({snapshot.table_index(state::Table::kNodes), snapshot.item_index(tables::kPowerControls),
                     snapshot.item_index(tables::kWakeTargets)});
  };
  return server::answer(core_, request.query(), call, reply.mutable_meta(), look);
}

// What is left out stays as it is stored, as long as the address does. So a changed certificate needs its new pin, and
// a stored password goes to no other controller.
PowerEndpoint::Done PowerEndpoint::complete_redfish(const std::string& name, schema::RedfishControl& control,
                                                    Secret& password) {
  const schema::RedfishControl stored =
      tables::kPowerControls.find(core_.store.snapshot(), name).value_or(schema::PowerControl()).redfish();
  STEPPE_CO_TRY(*control.mutable_url(), controller_url(control.url().empty() ? stored.url() : control.url()));
  if (control.url() == stored.url()) {
    if (control.username().empty()) control.set_username(stored.username());
    if (control.system().empty()) control.set_system(stored.system());
    if (control.pin().empty()) control.set_pin(stored.pin());
    if (password.empty()) {
      STEPPE_CO_TRY(password, stored_password(name));
    }
  }

  if (control.username().empty() || password.empty())
    co_return bad_request("a controller needs a user name and a password");
  if (control.username().contains(':') ||
      std::max(control.username().size(), password.reveal().size()) > kMaxCredentialBytes)
    co_return bad_request("a user name has no colon, and it and the password have at most 256 bytes");
  if (!control.pin().empty() && !control.pin().starts_with("sha256//"))
    co_return bad_request("expected a pin such as sha256//BASE64");

  ControllerLink link({core_.loop, network_, core_.rng, stop_.get_token()}, control, password);
  Redfish redfish(core_.loop, std::bind_front(&ControllerLink::exchange, &link));
  const Result<std::string> system = co_await redfish.find_system(control.system());
  if (!system.ok()) co_return controller_failure(control.url(), system.error());

  control.set_system(*system);
  control.set_pin(link.pin());
  co_return Outcome<>();
}

PowerEndpoint::Done PowerEndpoint::set(const schema::PowerSetRequest& request, const Call&, schema::PowerReply& reply) {
  schema::PowerControl control = request.control();
  if (!is_machine_name(request.name())) co_return bad_request("expected a machine's name of at most 128 characters");
  if (control.has_redfish() == control.has_job())
    co_return bad_request("expected either a Redfish controller or a job");

  // A blank machine may be switched on for its first network boot, so the name need not be known.
  const std::optional<Target> known = find_target(core_.store.snapshot(), request.name());
  const std::string name = known ? known->name : request.name();

  Secret password(request.password());
  if (control.has_redfish()) {
    STEPPE_CO_TRY_VOID(co_await complete_redfish(name, *control.mutable_redfish(), password));
    reply.set_summary(std::format("{} is switched by {}{}, whose key is pinned as {}", name, control.redfish().url(),
                                  control.redfish().system(), control.redfish().pin()));
    tables::kPowerControls.each(core_.store.snapshot(), "", [&](const state::ItemView& item, const auto& other) {
      const bool is_same =
          other.redfish().url() == control.redfish().url() && other.redfish().system() == control.redfish().system();
      if (is_same && item.id() != name)
        reply.mutable_summary()->append(std::format(". Warning: {} is switched by the same system", item.id()));
    });
  } else {
    if (!password.empty()) co_return bad_request("a job takes no password: let it read one from a variable");
    if (control.job().namespace_().empty()) control.mutable_job()->set_namespace_("default");
    STEPPE_CO_TRY_VOID(check_power_job(core_.store.snapshot(), control.job()));
    reply.set_summary(std::format("{} is switched by the job {}", name, control.job().job_id()));
  }
  if (!known) reply.mutable_summary()->append(". No node has this name yet");

  STEPPE_CO_TRY(schema::ItemWrite write,
                core_.keyring->seal_item(tables::kPowerControls, name, control.SerializeAsString(), password.reveal()));
  co_return co_await server::ItemBatch().add(std::move(write)).commit(core_, *reply.mutable_meta());
}

PowerEndpoint::Done PowerEndpoint::remove(const schema::PowerRequest& request, const Call&, schema::PowerReply& reply) {
  STEPPE_CO_TRY(const Target target, target_named(request.name()));
  reply.set_summary(target.node_id.empty() ? target.name + " is forgotten" : target.name + " has no controller or job");

  server::ItemBatch batch;
  batch.erase(tables::kPowerControls, target.name).erase(tables::kWakeTargets, target.name);
  co_return co_await batch.commit(core_, *reply.mutable_meta());
}

// The servers call a node ready for a while after it has gone off, so the packets go out in any case.
PowerEndpoint::Done PowerEndpoint::on(const schema::PowerRequest& request, const Call&, schema::PowerReply& reply) {
  STEPPE_CO_TRY(const Target target, target_named(request.name()));
  if (has_control(target)) co_return co_await by_control(target, Action::kOn, reply);
  co_return co_await by_wake_on_lan(target, reply);
}

PowerEndpoint::Done PowerEndpoint::cycle(const schema::PowerRequest& request, const Call&, schema::PowerReply& reply) {
  STEPPE_CO_TRY(const Target target, target_named(request.name()));
  const std::vector<rollout::Seat> seats = seats_();
  if (const rollout::Seat* seat = seat_of(seats, target); seat != nullptr && !request.force()) {
    if (const std::string why = why_quorum_needs(seats, *seat); !why.empty()) {
      const std::string text = why + ". Until it is back, the cluster has no leader.";
      STEPPE_CO_TRY_VOID(endpoint::require_consent(
          request.write(), {schema::make_harm(schema::HarmKind::kLoseQuorum, target.name, text)}));
    }
  }

  if (has_control(target)) co_return co_await by_control(target, Action::kCycle, reply);
  co_return co_await by_cold_start(target, reply);
}

PowerEndpoint::Done PowerEndpoint::revive(std::string node_id) {
  STEPPE_CO_TRY(const Target target, target_named(node_id));
  const std::vector<rollout::Seat> seats = seats_();
  if (const rollout::Seat* seat = seat_of(seats, target); seat != nullptr) {
    if (std::string why = why_quorum_needs(seats, *seat); !why.empty()) co_return bad_request(std::move(why));
  }

  schema::PowerReply reply;
  if (has_control(target)) co_return co_await by_control(target, Action::kCycle, reply);
  co_return co_await by_wake_on_lan(target, reply);
}

}  // namespace steppe::power
