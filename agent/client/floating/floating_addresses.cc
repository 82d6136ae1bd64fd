#include "agent/client/floating/floating_addresses.h"

#include <algorithm>

#include "agent/endpoint/dispatcher.h"
#include "agent/model/floating/floating_address.h"
#include "agent/schema/addresses.pb.h"
#include "agent/schema/alloc.pb.h"
#include "init/io/posix_disk.h"

namespace steppe::client {
namespace {

constexpr const char* kGrantsFile = "floating-addresses";
constexpr Duration kAddressRecoveryLimit = std::chrono::seconds(30), kAddressReportLimit = std::chrono::seconds(5);
// A report that has not changed is repeated for the sake of its answer. The servers then write nothing.
constexpr Duration kWaitingReportPeriod = std::chrono::seconds(1), kHoldingReportPeriod = std::chrono::seconds(30);
constexpr Duration kMinReportPause = std::chrono::milliseconds(200);

floating::Rank rank_of(const schema::Allocation& alloc) {
  using enum floating::Standing;
  if (alloc.desired_status() != "run") return {kStopping, alloc.create_index()};
  return {alloc.deployment_status().canary() ? kCanary : kRegular, alloc.create_index()};
}

io::Task<endpoint::Outcome<>> answer_probe(io::Loop& loop, const schema::AddressProbeRequest& request,
                                           const endpoint::Call& call, schema::AddressProbeReply& reply) {
  STEPPE_CO_TRY(const kernel::IpAddress address, model::parse_floating_address(request.address()));
  STEPPE_CO_TRY(const std::string card, co_await floating::find_user(loop, address, call.deadline().stop));
  reply.set_card(card);
  co_return endpoint::Outcome<>();
}

}  // namespace

void FloatingAddresses::serve(endpoint::Dispatcher& dispatcher) {
  dispatcher.add<endpoint::Method::kClientAddressProbe>(parts_.loop,
                                                        std::bind_front(answer_probe, std::ref(parts_.loop)));
}

void FloatingAddresses::apply(Applicant applicant) {
  const std::string id = applicant.alloc->id();
  applicants_[id] = std::move(applicant);
  changed_.set();
}

void FloatingAddresses::withdraw(const std::string& alloc_id) {
  applicants_.erase(alloc_id);
  if (const auto grant = grants_.find(alloc_id); grant != grants_.end()) grant->second.awaits_recovery = false;
  changed_.set();
}

FloatingAddresses::Handover FloatingAddresses::handover_of(const std::string& address,
                                                           const schema::Allocation& alloc) const {
  const auto found = holders_.find(address);
  if (found == holders_.end()) return {};

  const floating::AddressHolder& holder = *found->second;
  Handover handover{.has_address = holder.contest().has_address(),
                    .takes_connections = holder.contest().holds(),
                    .has_successor_elsewhere = holder.contest().has_successor()};
  for (const auto& [id, other] : applicants_) {
    const floating::Rank rank = rank_of(*other.alloc);
    if (!floating::are_of_one_group(alloc, *other.alloc) || rank.standing == floating::Standing::kStopping) continue;
    if (rank <= rank_of(alloc)) continue;

    handover.has_successor_here = true;
    if (other.progress() != floating::Progress::kStarting) handover.successor_runs_here = true;
    if (holder.is_held_for(id)) handover.takes_connections = false;
  }
  return handover;
}

// ---- Holders ----

io::Task<void> FloatingAddresses::run(Node node, std::stop_token stop) {
  node_ = std::move(node);
  const Result<> loaded = co_await load_grants();
  if (!loaded.ok()) parts_.logger.error("floating addresses wait for the servers", {{"error", loaded.error()}});

  io::Scope scope(parts_.loop);
  scope.spawn(keep_reporting(scope.token()));
  const MonoTime recovery_end = parts_.loop.now() + kAddressRecoveryLimit;
  while (!stop.stop_requested()) {
    changed_.reset();
    io::Deadline next{.stop = stop};
    // A holder without a contender removes what an earlier agent has left.
    for (auto& [id, grant] : grants_) {
      if (applicants_.contains(id) || parts_.loop.now() >= recovery_end) grant.awaits_recovery = false;
      if (grant.awaits_recovery) next.at = recovery_end;
      else start_holder(grant.address, scope);
    }
    std::erase_if(grants_,
                  [this](const auto& one) { return !one.second.awaits_recovery && !applicants_.contains(one.first); });

    for (const auto& [address, holder] : holders_) holder->wake();
    observed_.set();
    (void)co_await changed_.wait(next);
  }

  scope.request_stop();
  co_await scope.join();
}

void FloatingAddresses::start_holder(const std::string& address, io::Scope& scope) {
  const Result<kernel::IpAddress> parsed = model::parse_floating_address(address);
  if (!parsed.ok() || holders_.contains(address)) return;

  floating::AddressHolder::Parts parts{parts_.loop, parts_.logger.with({{"address", address}}), parts_.containers,
                                       [this, address] { return contenders_for(address); },
                                       [this] { observed_.set(); }};
  holders_[address] = std::make_unique<floating::AddressHolder>(std::move(parts), *parsed);
  scope.spawn(hold(address, scope.token()));
}

io::Task<void> FloatingAddresses::hold(std::string address, std::stop_token stop) {
  co_await holders_.at(address)->run(std::move(stop));
  holders_.erase(address);
  changed_.set();
}

std::vector<floating::Contender> FloatingAddresses::contenders_for(const std::string& address) const {
  std::vector<floating::Contender> all;
  for (const auto& [id, grant] : grants_) {
    const auto found = applicants_.find(id);
    if (grant.address != address || found == applicants_.end()) continue;

    const Applicant& applicant = found->second;
    all.push_back({applicant.alloc,
                   {crc32c(as_bytes(node_.cluster_id())), rank_of(*applicant.alloc), applicant.progress(),
                    grant.confirmed_at, grant.former_cards}});
  }
  std::ranges::sort(all, std::greater(), [](const floating::Contender& one) { return one.candidacy.rank; });
  return all;
}

// ---- Reports and grants ----

// A report now would say that an address is not held, although the kernel may have it.
bool FloatingAddresses::is_recovering() const {
  return std::ranges::any_of(holders_, [](const auto& one) { return !one.second->has_stepped(); });
}

schema::AddressReport FloatingAddresses::observations() const {
  schema::AddressReport all;
  for (const auto& [id, applicant] : applicants_) {
    schema::AddressObservation& one = *all.add_observations();
    one.set_address(applicant.address);
    one.set_alloc_id(id);
    if (const auto holder = holders_.find(applicant.address); holder != holders_.end()) holder->second->describe(one);
  }
  return all;
}

io::Task<void> FloatingAddresses::keep_reporting(std::stop_token stop) {
  std::optional<std::string> reported;  // Absent: it is unknown what the servers have.
  if (stored_.empty()) reported.emplace();
  io::Deadline next{.stop = stop};

  while (!stop.stop_requested()) {
    (void)co_await observed_.wait(next);
    observed_.reset();
    const schema::AddressReport observed = observations();
    if (stop.stop_requested() || (reported == observed.SerializeAsString() && parts_.loop.now() < next.at)) continue;

    const Result<> sent = co_await report(observed, stop);
    reported = sent.ok() ? std::optional(observed.SerializeAsString()) : std::nullopt;
    if (!sent.ok()) {
      parts_.logger.debug("floating addresses were not reported", {{"error", sent.error()}});
      for (auto& [id, grant] : grants_) grant = {grant.address, grant.awaits_recovery};
    }

    const auto is_settled = [](const schema::AddressObservation& one) {
      return one.is_held() && one.stranger().empty();
    };
    const bool rests = sent.ok() && std::ranges::all_of(observed.observations(), is_settled);
    next.at = parts_.loop.now() + (rests ? kHoldingReportPeriod : kWaitingReportPeriod);
    if (rests && observed.observations().empty()) next = {.stop = stop};
    (void)co_await io::sleep_for(parts_.loop, sent.ok() ? kMinReportPause : kWaitingReportPeriod, stop);
  }
}

io::Task<Result<>> FloatingAddresses::report(const schema::AddressReport& observed, std::stop_token stop) {
  if (!node_.trusts_servers() || is_recovering()) co_return Error(Code::kUnavailable, "the node is not ready");

  schema::AddressReportRequest request;
  request.set_node_id(node_.id);
  request.set_secret_id(node_.secret);
  *request.mutable_report() = observed;
  const MonoTime asked_at = parts_.loop.now();
  const endpoint::CallContext context{.home = &parts_.loop,
                                      .token = Secret(node_.secret),
                                      .peer = {.role = endpoint::CertificateRole::kClient},
                                      .deadline = {asked_at + kAddressReportLimit, std::move(stop)}};
  const auto reply = co_await parts_.servers.call<endpoint::Method::kAddressReport>(request, context);
  if (!reply.ok()) co_return Error(reply.error());

  for (const schema::AddressObservation& one : observed.observations()) grants_.erase(one.alloc_id());
  for (const schema::AddressGrant& given : (*reply)->grants()) {
    Grant& grant = grants_[given.alloc_id()] = {given.address()};
    if (given.is_wanted()) grant.confirmed_at = asked_at;
    for (const std::string& text : given.former_cards()) {
      if (const auto card = floating::parse_card(text)) grant.former_cards.push_back(*card);
    }
  }
  changed_.set();

  const Result<> stored = co_await store_grants();
  if (!stored.ok())
    parts_.logger.warn("after a reboot, floating addresses will need a server", {{"error", stored.error()}});
  co_return Result<>();
}

io::Task<Result<>> FloatingAddresses::load_grants() {
  STEPPE_CO_TRY(const auto files, io::open_posix_directory(parts_.loop, parts_.state_dir, io::DiskCalls::kOnPool));
  const Result<std::string> bytes = co_await io::read_file(*files, kGrantsFile, Bytes::mib(1));
  if (!bytes.ok()) co_return bytes.error().code() == Code::kNotFound ? Result<>() : Result<>(bytes.error());

  stored_ = *bytes;
  schema::AddressReport granted;
  if (!granted.ParseFromString(stored_)) co_return Error(Code::kCorrupt, std::string(kGrantsFile) + " is damaged");
  for (const schema::AddressObservation& one : granted.observations())
    grants_[one.alloc_id()] = {.address = one.address(), .awaits_recovery = true};
  co_return Result<>();
}

io::Task<Result<>> FloatingAddresses::store_grants() {
  schema::AddressReport granted;
  for (const auto& [id, grant] : grants_) {
    schema::AddressObservation& one = *granted.add_observations();
    one.set_address(grant.address);
    one.set_alloc_id(id);
  }
  const std::string bytes = granted.SerializeAsString();
  if (bytes == stored_) co_return Result<>();

  STEPPE_CO_TRY(const auto files, io::open_posix_directory(parts_.loop, parts_.state_dir, io::DiskCalls::kOnPool));
  STEPPE_CO_TRY_VOID(co_await io::replace_file(*files, kGrantsFile, bytes));
  stored_ = bytes;
  co_return Result<>();
}

}  // namespace steppe::client
