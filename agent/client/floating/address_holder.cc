#include "agent/client/floating/address_holder.h"

#include <algorithm>
#include <map>
#include <set>

#include "agent/client/containers/container_host.h"
#include "agent/client/containers/silent_ports.h"
#include "agent/schema/addresses.pb.h"
#include "agent/schema/alloc.pb.h"
#include "init/base/or_default.h"
#include "init/sys/floating/lent_address.h"
#include "init/sys/kernel/descriptor_io.h"

namespace steppe::floating {
namespace {

constexpr Duration kHolderRetryPause = std::chrono::seconds(1);
// A job may declare a port that it never uses. So the other ports get this long after the first one listens.
constexpr Duration kListenerPatience = std::chrono::seconds(2);

// Reads all notices of a watch_network(), and returns whether there was one.
bool take_notices(const kernel::Fd& changes) {
  constexpr int kMaxNotices = 1024;
  std::array<std::byte, 64> notice{};
  for (int count = 0; count < kMaxNotices; ++count) {
    const Result<size_t> size = kernel::read_now(changes.get(), notice);
    if (!size.ok()) return count > 0 || size.error().code() != Code::kUnavailable;
  }
  return true;
}

}  // namespace

io::Task<void> AddressHolder::run(std::stop_token stop) {
  while (!stop.stop_requested() && !parts_.contenders().empty()) {
    const Result<> ended = co_await contend(stop);
    if (ended.ok()) continue;

    if (std::exchange(problem_, ended.error().message()) != ended.error().message())
      parts_.logger.warn("the node cannot hold a floating address", {{"error", ended.error()}});
    co_await give_up();
    (void)co_await io::sleep_for(parts_.loop, kHolderRetryPause, stop);
  }

  if (parts_.contenders().empty()) co_await give_up();
}

io::Task<void> AddressHolder::give_up() {
  if (contest_.has_address()) parts_.logger.info("the node gives a floating address up");
  contest_.begin({}, Phase::kWaiting, parts_.loop.now());
  held_for_.clear();

  const Result<> released = co_await io::run_blocking(parts_.loop, [this] { return host_.release(); });
  if (!released.ok() && problem_.empty())
    parts_.logger.warn("a floating address was not removed", {{"error", released.error()}});
  has_stepped_ = true;
  parts_.stepped();
}

// Takes part in the contest for as long as one link leads to the address's network.
io::Task<Result<>> AddressHolder::contend(std::stop_token stop) {
  const auto open_link = [this] { return AddressLink::open(address_); };
  const auto find_lent = [this] { return kernel::links_with_lent(address_); };
  STEPPE_CO_TRY(const kernel::Fd changes, kernel::watch_network());
  STEPPE_CO_TRY(AddressLink link, co_await io::run_blocking(parts_.loop, open_link));
  STEPPE_CO_TRY(const std::vector<int> lent, co_await io::run_blocking(parts_.loop, find_lent));

  const bool is_adopted = std::ranges::contains(lent, link.network.link);
  contest_.begin(link.network.card, is_adopted ? Phase::kHolding : Phase::kWaiting, parts_.loop.now());

  io::Scope scope(parts_.loop);
  for (const int fd : {link.claims.get(), link.neighbours.get()}) scope.spawn(watch_frames(link, fd, scope.token()));
  Result<> going;
  while (going.ok() && !stop.stop_requested() && !parts_.contenders().empty()) {
    wake_.reset();
    going = co_await step(link, scope);
    if (!going.ok()) break;

    const io::Deadline next{contest_.next_step(), stop};
    (void)co_await wake_.wait(next);
    going = co_await follow_link(link, changes);
  }

  relay_stop_.request_stop();
  scope.request_stop();
  co_await scope.join();
  if (parts_.contenders().empty()) {
    co_await give_up();
    (void)link.claim(contest_.farewell());
  }
  co_return going;
}

// Fails if the link is down or another one. The address is then probed anew (RFC 5227 section 2.1).
io::Task<Result<>> AddressHolder::follow_link(AddressLink& link, const kernel::Fd& changes) {
  if (!take_notices(changes)) co_return Result<>();
  Result<HostNetworks> host = co_await io::run_blocking(parts_.loop, read_host_networks);
  if (!host.ok()) co_return Result<>();  // The next renewal of the address brings another notice.

  STEPPE_CO_TRY(const LocalNetwork network, host->network_for(address_));
  if (network.link != link.network.link || network.card != link.network.card)
    co_return Error(Code::kUnavailable, "another interface leads to that network now");

  link.network = network;
  link.other_cards = host->cards_beside(network.card);
  co_return Result<>();
}

// A contender serves only if its ports listen. That matters where it would take the address from another.
io::Task<std::vector<Contender>> AddressHolder::examine_contenders(const LocalNetwork& network) {
  std::vector<Contender> all = parts_.contenders();
  std::erase_if(first_listener_at_, [&](const auto& entry) {
    return std::ranges::none_of(all, [&](const Contender& one) {
      return one.alloc->id() == entry.first && one.candidacy.progress == Progress::kServing;
    });
  });
  if (contest_.has_address() && leaders_among(all).size() == all.size()) co_return all;

  for (Contender& one : all) {
    if (one.candidacy.progress != Progress::kServing) continue;

    const AddressPorts ports = ports_of(*one.alloc, parts_.containers.attachments(), network);
    const bool listens = co_await ports_listen(one.alloc->id(), ports.forwards);
    if (!listens || !ports.problem.empty()) one.candidacy.progress = Progress::kRunning;
  }
  co_return all;
}

// Requires a contender.
io::Task<Result<>> AddressHolder::step(AddressLink& link, io::Scope& scope) {
  const std::vector<Contender> contenders = co_await examine_contenders(link.network);
  const std::vector<Contender> leaders = leaders_among(contenders);

  // The first forward of a port counts.
  HostAddress::Wanted wanted{link.network.link, {}};
  std::string problem;
  const auto add_forwards = [&](const Contender& one) {
    AddressPorts ports = ports_of(*one.alloc, parts_.containers.attachments(), link.network);
    std::ranges::copy(ports.forwards, std::back_inserter(wanted.forwards));
    if (problem.empty()) problem = std::move(ports.problem);
  };
  std::ranges::for_each(leaders, add_forwards);
  for (const Contender& one : contenders) {
    if (!std::ranges::contains(leaders, one.alloc, &Contender::alloc)) add_forwards(one);
  }

  contest_.update(joint_candidacy(contenders));
  hear(link);
  const Phase before = contest_.phase();
  const MonoTime now = parts_.loop.now();
  const Contest::Frames frames = contest_.step(now);
  if (contest_.phase() != before) follow_phase(link, scope);

  wanted.shares_connections = contest_.phase() != Phase::kHolding;
  const auto apply = [&, has_address = contest_.has_address()] {
    return has_address ? host_.hold(wanted, now) : host_.release();
  };
  STEPPE_CO_TRY_VOID(co_await io::run_blocking(parts_.loop, apply));

  // All frames are repeated, so a holder ignores a full queue. A probe that was not sent must not count as unanswered.
  if (frames.announcement) (void)link.announce();
  if (frames.claim) (void)link.claim(*frames.claim);
  const Result<> probed = frames.probe ? link.probe() : Result<>();
  if (!probed.ok() && !contest_.has_address()) co_return probed;

  // A failure to take the address is reported until the next attempt.
  if (contest_.holds() || contest_.has_successor() || !problem.empty()) problem_ = problem;
  held_for_.clear();
  for (const Contender& one : leaders) {
    if (contest_.holds()) held_for_.insert(one.alloc->id());
  }
  card_ = card_text(link.network.card);
  other_cards_ = link.other_cards;
  has_stepped_ = true;
  parts_.stepped();
  co_return Result<>();
}

void AddressHolder::follow_phase(const AddressLink& link, io::Scope& scope) {
  if (contest_.holds() && held_for_.empty()) parts_.logger.info("the node takes a floating address");
  if (!contest_.holds() && !held_for_.empty()) parts_.logger.info("a successor has taken a floating address");

  std::exchange(relay_stop_, std::stop_source()).request_stop();
  if (contest_.phase() != Phase::kRelaying) return;

  Result<kernel::Fd> relay = open_relay(link);
  if (!relay.ok()) return parts_.logger.warn("open connections are not relayed", {{"error", relay.error()}});
  scope.spawn(relay_connections(parts_.loop, link, *std::move(relay), contest_.predecessor(), relay_stop_.get_token()));
}

io::Task<bool> AddressHolder::ports_listen(std::string alloc_id, std::vector<Forward> forwards) {
  std::map<std::string, std::set<uint16_t>> ports;  // by network
  for (const Forward& forward : forwards) ports[forward.network_id].insert(forward.to_port);

  bool all_listen = true;
  for (auto& [id, silent] : ports) {
    const Result<kernel::Fd> space =
        id.empty() ? Result<kernel::Fd>(kernel::Fd()) : parts_.containers.network_namespace(id);
    if (!space.ok()) co_return false;
    const auto look = [&] {
      return space->valid() ? or_default(client::listeners_in(*space)) : kernel::find_listeners({});
    };
    const std::vector<kernel::PortListener> listeners = co_await io::run_blocking(parts_.loop, look);

    for (const kernel::PortListener& listener : listeners) {
      if (silent.erase(listener.bound.port) != 0) first_listener_at_.try_emplace(alloc_id, parts_.loop.now());
    }
    all_listen = all_listen && silent.empty();
  }

  const auto first = first_listener_at_.find(alloc_id);
  co_return all_listen || (first != first_listener_at_.end() && parts_.loop.now() - first->second >= kListenerPatience);
}

void AddressHolder::hear(const AddressLink& link) {
  for (const Heard& heard : link.receive()) {
    contest_.hear(heard, parts_.loop.now());
    wake_.set();
  }
}

io::Task<void> AddressHolder::watch_frames(const AddressLink& link, int fd, std::stop_token stop) {
  const io::Deadline until_stop{.stop = std::move(stop)};
  while ((co_await io::wait_ready(parts_.loop, fd, io::Readiness::kReadable, until_stop)).ok()) hear(link);
}

void AddressHolder::describe(schema::AddressObservation& observation) const {
  observation.set_is_held(is_held_for(observation.alloc_id()));
  observation.set_card(card_);
  for (const Card& card : other_cards_) observation.add_other_cards(card_text(card));
  observation.set_problem(problem_);
  if (const std::optional<Card> stranger = contest_.stranger()) observation.set_stranger(card_text(*stranger));
}

}  // namespace steppe::floating
