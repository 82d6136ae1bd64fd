#include "agent/server/ingress/name_prober.h"

#include <algorithm>
#include <format>

#include "agent/ingress/ingress_job.h"
#include "agent/ingress/route_table.h"
#include "agent/lib/document/document.h"
#include "agent/lib/resolver/resolver.h"
#include "agent/lib/resolver/unknown_name.h"
#include "agent/schema/addresses.pb.h"
#include "agent/schema/node.pb.h"
#include "agent/server/ingress/ingress_log.h"
#include "agent/server/ingress/mobility.h"
#include "agent/services/catalog/catalog.h"
#include "agent/state/tables/tables.h"
#include "agent/tls/shown_certificate.h"
#include "init/base/text.h"

namespace steppe::ingress {
namespace {

using namespace std::chrono_literals;

constexpr size_t kNamesPerRound = 64, kMaxProblemBytes = 400;
constexpr int64_t kLogLinesRead = 1000;
constexpr Duration kProbeLimit = 5s, kFirstPause = 1s, kLongestPauseInTrouble = 15s, kLongestPause = 1min;
constexpr std::string_view kFailureMessage = "could not get certificate from issuer";
constexpr std::string_view kChallengeMessage = "challenge failed";
constexpr const char *kAtIngress = "ingress", *kElsewhere = "elsewhere";

std::string_view state_of_certificate(const tls::ShownCertificate& shown, WallTime now) {
  if (!shown.is_for_host || shown.until.unix_ns <= now.unix_ns) return certificate_state::kMissing;

  // Caddy renews when a third of the lifetime is left.
  const bool is_late = shown.until.unix_ns - now.unix_ns < (shown.until.unix_ns - shown.from.unix_ns) / 6;
  return is_late ? certificate_state::kExpiring : certificate_state::kValid;
}

bool lacks_certificate(const schema::IngressProbe& probe) { return probe.certificate() != certificate_state::kValid; }

// The text has "urn:ietf:params:acme:error:TYPE - DETAIL" if the authority has answered.
OrderFailure failure_in(const std::string& text) {
  constexpr std::string_view kUrn = "urn:ietf:params:acme:error:";
  const size_t at = text.find(kUrn);
  if (at == std::string::npos) return {"", to_utf8(text.substr(0, kMaxProblemBytes))};

  const std::string rest = text.substr(at + kUrn.size(), kMaxProblemBytes);
  return {to_utf8(rest.substr(0, rest.find(' '))), "the authority says: " + to_utf8(rest)};
}

}  // namespace

std::optional<Place> place_of_ingress(const catalog::Catalog& catalog) {
  for (const catalog::Endpoint& one : catalog.named(kService)) {
    if (one.set->namespace_() != kNamespace || one.set->job_id() != kJob || one.status() == catalog::kCritical)
      continue;
    return Place{one.set->id(),
                 one.set->node_id(),
                 one.set->node_name(),
                 {.ip = one.address(), .port = static_cast<uint16_t>(one.service->port())}};
  }
  return std::nullopt;
}

std::map<std::string, OrderFailure> read_order_failures(const std::vector<std::string>& lines) {
  // When both kinds of challenge have failed, the attempt's own error only says that no kind is left.
  std::map<std::string, OrderFailure> out, challenges;
  for (const std::string& line : lines) {
    const Result<document::Document> entry = document::Document::parse(line);
    if (!entry.ok()) continue;

    const std::string host = entry->first("identifier");
    if (entry->first("msg") == kChallengeMessage) {
// Debian's build has the problem in two fields of the line itself.
      const bool is_flat = entry->first("problem/type").empty();
      challenges[host] = failure_in(entry->first(is_flat ? "problem_type" : "problem/type") + " - " +
                                    entry->first(is_flat ? "error" : "problem/detail"));
    }
    if (entry->first("msg") != kFailureMessage) continue;

    const auto challenge = challenges.extract(host);
    out[host] = failure_in(entry->first("error"));
    if (out[host].type.empty() && challenge && !challenge.mapped().type.empty()) out[host] = challenge.mapped();
  }
  return out;
}

void note_named_node(std::optional<NamedNode> named, std::span<const io::Address> resolved, const Place& place,
                     schema::IngressProbe& probe) {
  if (!named && std::ranges::contains(resolved, probe.named_address(), &io::Address::ip))
    named = {probe.named_node(), probe.named_address()};

  const NamedNode node = named.value_or(NamedNode());
  probe.set_named_node(node.name);
  probe.set_named_address(node.address);
  probe.set_other_node(node.name == place.node_name ? "" : node.name);
}

void note_resolved(std::span<const io::Address> resolved, bool is_ingress, schema::IngressProbe& probe) {
  probe.clear_dns_problem();
  if (is_ingress) {
    probe.set_resolved(kAtIngress);
  } else if (resolved.empty()) {
    if (!probe.resolved().empty()) probe.set_dns_problem("its name no longer resolves");
  } else if (probe.resolved() != kAtIngress) {
    probe.set_resolved(kElsewhere);
  } else if (probe.named_address().empty()) {
    const std::string first = std::ranges::min(resolved, {}, &io::Address::ip).ip;
    probe.set_dns_problem(std::format("its name no longer resolves to the ingress, but to {}", first));
  }
}

void NameProber::follow(const std::map<std::string, schema::IngressProbe>& names) {
  std::erase_if(names_, [&](const auto& entry) { return !names.contains(entry.first); });
  for (const auto& [host, probe] : names) names_.try_emplace(host, Name{probe, core_.loop.now() + kFirstPause});
}

schema::IngressProbe NameProber::result(const std::string& host) const {
  const auto found = names_.find(host);
  return found == names_.end() ? schema::IngressProbe() : found->second.probe;
}

void NameProber::start_round(const Place& place, io::Scope& tasks) {
  if (is_in_round_) return;

  const bool has_moved = std::exchange(place_, place) != place;
  std::vector<std::pair<MonoTime, std::string>> due;
  for (auto& [host, name] : names_) {
    if (has_moved) name = {name.probe, core_.loop.now()};
    if (name.due <= core_.loop.now()) due.emplace_back(name.due, host);
  }
  if (due.empty()) return;

  std::ranges::sort(due);
  due.resize(std::min(due.size(), kNamesPerRound));
  Probes probes;
  for (const auto& [when, host] : due) probes[host] = names_[host].probe;
  is_in_round_ = true;
  tasks.spawn(round(place, std::move(probes), tasks.token()));
}

io::Task<void> NameProber::round(Place place, Probes probes, std::stop_token stop) {
  io::Scope looks(core_.loop);
  for (auto& [host, probe] : probes) {
    looks.spawn(ask_for_certificate(place, host, probe, stop));
    looks.spawn(ask_dns(place, host, probe, stop));
  }
  co_await looks.join();
  if (std::ranges::any_of(probes, [](const auto& entry) { return lacks_certificate(entry.second); }))
    co_await read_failures(place, probes, stop);

  is_in_round_ = false;
  for (const auto& [host, probe] : probes) {
    const auto found = names_.find(host);
    if (found == names_.end()) continue;

    Name& name = found->second;
    if (name.probe.SerializeAsString() != probe.SerializeAsString()) ++version_;
    const bool in_trouble = lacks_certificate(probe) || !probe.other_node().empty() || !probe.dns_problem().empty();
    name.probe = probe;
    name.pause = std::clamp(name.pause * 3 / 2, kFirstPause, in_trouble ? kLongestPauseInTrouble : kLongestPause);
    name.due = core_.loop.now() + name.pause;
  }
}

io::Task<void> NameProber::ask_for_certificate(Place place, std::string host, schema::IngressProbe& probe,
                                               std::stop_token stop) {
  const io::Deadline deadline = io::Deadline::in(core_.loop, kProbeLimit, stop);
  Result<std::unique_ptr<io::Stream>> stream = co_await network_.connect(place.https, deadline);
  if (!stream.ok()) co_return;

  const Result<tls::ShownCertificate> shown = co_await tls::look_at_certificate(*std::move(stream), host, deadline);
  if (!shown.ok() && shown.error().code() != Code::kDenied) co_return;

  const std::string_view state =
      shown.ok() ? state_of_certificate(*shown, core_.loop.wall()) : certificate_state::kMissing;
  probe.set_certificate(std::string(state));
  probe.set_issuer(shown.ok() ? to_utf8(shown->issuer) : "");
  probe.set_expires(shown.ok() ? shown->until.unix_ns : 0);

  // The authority has reached the ingress by this name, so the other address is that of something in front of it.
  const int64_t issued = state == certificate_state::kMissing ? 0 : shown->from.unix_ns;
  const bool is_renewed = probe.issued_ns() != 0 && issued > probe.issued_ns();
  if (is_renewed && !probe.dns_problem().empty() && !is_private_name(host)) probe.set_resolved(kElsewhere);
  probe.set_issued_ns(issued);
  if (state != certificate_state::kValid) co_return;

  probe.clear_problem();
  probe.clear_problem_type();
}

io::Task<void> NameProber::ask_dns(Place place, std::string host, schema::IngressProbe& probe, std::stop_token stop) {
  const auto addresses =
      co_await resolver::resolve(core_.loop, host, 0, io::Deadline::in(core_.loop, kProbeLimit, stop));
  if (!addresses.ok()) {
    if (probe.resolved().empty()) co_return;

    const io::Deadline deadline = io::Deadline::in(core_.loop, kProbeLimit, stop);
    if (co_await resolver::is_unknown_name(core_.loop, host, deadline)) note_resolved({}, false, probe);
    co_return;
  }

  const auto is_named = [&](const std::string& ip) { return std::ranges::contains(*addresses, ip, &io::Address::ip); };
  if (is_named(place.https.ip)) {
    note_named_node(NamedNode{place.node_name, place.https.ip}, *addresses, place, probe);
    co_return note_resolved(*addresses, true, probe);
  }

  const state::Snapshot snapshot = core_.store.snapshot();
  if (is_named(floating_address_of_ingress(snapshot))) {
    note_named_node(NamedNode(), *addresses, place, probe);
    co_return note_resolved(*addresses, true, probe);
  }

  // A floating address that the ingress has given up is noted without a node.
  std::optional<NamedNode> named;
  for (const schema::FloatingAddress& declared : tables::kFloatingAddresses.list(snapshot)) {
    if (declared.namespace_() == kNamespace && is_named(declared.address())) named = {"", declared.address()};
  }
  for (const schema::ServiceSet* node : core_.services().nodes()) {
    if (is_named(node->node_address()) && (!named || node->node_id() != place.node_id))
      named = {node->node_name(), node->node_address()};
  }

  // After a failover the old node is down, and so is not in the catalogue.
  snapshot.each_node({}, state::Order::kForward, [&](const state::NodeView& node) {
    if (node.status() != state::NodeStatus::kDown || node.name() == place.node_name) return true;
    const std::string address = node.decode().http_addr();
    if (const Result<io::Address> at = io::Address::parse(address); at.ok() && is_named(at->ip))
      named = {std::string(node.name()), at->ip};
    return true;
  });
  note_named_node(std::move(named), *addresses, place, probe);
  note_resolved(*addresses, false, probe);
}

io::Task<void> NameProber::read_failures(Place place, Probes& probes, std::stop_token stop) {
  const LogQuestion question{place.node_id, place.alloc_id, std::format("{}|{}", kFailureMessage, kChallengeMessage),
                             kLogLinesRead};
  const std::vector<std::string> lines = co_await search_ingress_log(core_.loop, nodes_, question, std::move(stop));
  for (const auto& [host, failure] : read_order_failures(lines)) {
    const auto found = probes.find(host);
    if (found == probes.end() || found->second.certificate().empty() || !lacks_certificate(found->second)) continue;

    found->second.set_problem_type(failure.type);
    found->second.set_problem(failure.text);
  }
}

}  // namespace steppe::ingress
