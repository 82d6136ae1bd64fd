#include "agent/cluster/enrollment/renewer.h"

#include <algorithm>

#include "agent/cluster/connections/member_id.h"
#include "agent/cluster/enrollment/server_api.h"
#include "init/base/text.h"
#include "init/io/backoff.h"
#include "init/io/scope.h"

namespace steppe::enrollment {
namespace {

using namespace std::chrono_literals;
using endpoint::Method;

constexpr Duration kLongestLook = 15s;  // addresses change, and clocks are set
constexpr Duration kRpcTimeout = 3s;
constexpr Duration kLongestPoll = 6min;
constexpr io::Backoff::Steps kWhileRefused{2s, 5min};

endpoint::CallContext as_agent(io::Loop& loop, Duration patience, std::stop_token stop) {
  return {.home = &loop,
          .peer = {.role = endpoint::CertificateRole::kClient},
          .deadline = io::Deadline::in(loop, patience, std::move(stop))};
}

}  // namespace

Renewer::Renewer(Parts parts, schema::Enrollment enrollment)
    : parts_(std::move(parts)), enrollment_(std::move(enrollment)), news_(parts_.loop) {}

void Renewer::forget_bootstrap_token() {
  enrollment_.clear_bootstrap_token();
  unsaved_ = true;
  news_.set();
}

void Renewer::add_servers(schema::ClusterServers found) {
  schema::ClusterServers& known = *enrollment_.mutable_grant()->mutable_servers();
  const auto is_known = [&](const std::string& address) { return std::ranges::contains(known.http(), address); };
  if (std::ranges::all_of(found.http(), is_known)) return;

  for (int at = 0; at < std::min({known.http_size(), known.rpc_size(), kMostNames}); ++at) {
    if (std::ranges::contains(found.http(), known.http(at))) continue;
    found.add_http(known.http(at));
    found.add_rpc(known.rpc(at));
  }
  *found.mutable_public_http() = known.public_http();
  known = std::move(found);
  unsaved_ = true;
  news_.set();
}

void Renewer::heard(const schema::ClusterAuthorityReply& reply) {
  const schema::EnrollGrant& grant = enrollment_.grant();
  if (reply.authority().id() != grant.authority().id()) return;

  if (reply.authority().generation() > grant.authority().generation()) must_ask_ = true;
  // The leader has no record of a grant without these, such as one that was made while there was no leader.
  if (reply.grants_names() && (grant.name().empty() || grant.voucher().empty())) must_ask_ = true;
  if (std::ranges::contains(reply.outdated(), connections::member_id(enrollment_.member_secret()))) must_ask_ = true;
  if (!reply.servers().rpc().empty() && reply.servers().SerializeAsString() != grant.servers().SerializeAsString()) {
    *enrollment_.mutable_grant()->mutable_servers() = reply.servers();
    unsaved_ = true;
  }
  news_.set();
}

io::Task<void> Renewer::follow_authority(std::stop_token stop) {
  io::Backoff backoff(parts_.loop, parts_.rng, {500ms, 30s});
  ServerApi api(parts_.loop, parts_.network, parts_.rng, stop);
  io::Backoff after_https(parts_.loop, parts_.rng, {10s, 5min});
  MonoTime https_due = parts_.loop.now();
  schema::EmptyRequest request;
  request.mutable_query()->set_allow_stale(true);
  const bool edge = parts_.edge_pings != Duration::zero();
  if (edge) request.mutable_query()->set_prefix(connections::member_id(enrollment_.member_secret()));

  do {
    const auto reply =
        co_await parts_.cluster.call<Method::kClusterAuthority>(request, as_agent(parts_.loop, kLongestPoll, stop));
    if (reply.ok()) {
      request.mutable_query()->set_min_query_index((*reply)->meta().index());
      heard(**reply);
    }
    if (reply.ok() && (*reply)->meta().known_leader()) {
      backoff.reset();
      continue;
    }

    // The root of this agent's certificate may have been retired while it was away. An edge node learns that from the
    // refusal of its connection.
    request.mutable_query()->clear_min_query_index();
    if (edge || denied_ || parts_.loop.now() < https_due) continue;
    const auto by_https = co_await api.authority(enrollment_);
    if (!by_https.ok()) continue;

    heard(*by_https);
    https_due = parts_.loop.now() + after_https.next();
  } while ((co_await backoff.wait(stop)).ok());
}

// The answer brings a new role or authority, or says why this agent is out.
io::Task<void> Renewer::follow_refusals(std::stop_token stop) {
  io::Backoff backoff(parts_.loop, parts_.rng, kWhileRefused);
  while (!stop.stop_requested()) {
    const Result<> refused = co_await parts_.turned_away.wait(io::Deadline::in(parts_.loop, kWhileRefused.max, stop));
    if (!refused.ok()) backoff.reset();
    if (!refused.ok() || denied_) continue;

    refused_ = true;
    must_ask_ = true;
    news_.set();
    (void)co_await backoff.wait(stop);
  }
}

io::Task<Result<schema::EnrollGrant>> Renewer::ask_servers(const Application& application, std::stop_token stop) {
  auto reply = co_await parts_.cluster.call<Method::kClusterEnroll>(application.request,
                                                                    as_agent(parts_.loop, kRpcTimeout, stop));
  if (reply.ok()) co_return std::move(**reply);

  ServerApi api(parts_.loop, parts_.network, parts_.rng, stop);
  co_return co_await api.renew(application);
}

Result<> Renewer::take(schema::Enrollment fresh) {
  STEPPE_TRY_VOID(parts_.use(fresh));
  fresh.set_bootstrap_token(enrollment_.bootstrap_token());
  enrollment_ = std::move(fresh);
  unsaved_ = true;

  parts_.logger.info("certificate renewed", {{"expires", format_rfc3339({enrollment_.grant().expires()})}});
  if (const auto& withheld = enrollment_.grant().withheld_names(); !withheld.empty()) {
    parts_.logger.info(
        "the certificate lacks names that are public or another member's: see `steppe cluster member update -h`",
        {{"names", join(std::vector<std::string>(withheld.begin(), withheld.end()), ", ")}});
  }
  return {};
}

io::Task<Result<>> Renewer::renew_if_due(std::stop_token stop) {
  const Applicant who = co_await io::run_blocking(parts_.loop, parts_.applicant);
  const Urgency urgency = urgency_of(enrollment_.grant(), who, parts_.loop.wall());
  if (urgency == Urgency::kNone && !must_ask_) co_return Result<>();

  if (urgency == Urgency::kOverdue && !enrollment_.grant().authority_key().empty()) {
    STEPPE_CO_TRY(schema::Enrollment own, renew_alone(who, enrollment_, parts_.loop.wall()));
    STEPPE_CO_TRY_VOID(take(std::move(own)));
  }

  STEPPE_CO_TRY(Application application, renewal(who, enrollment_));
  application.request.set_refused(std::exchange(refused_, false));
  must_ask_ = false;  // what is heard from here on may be newer than the answer
  STEPPE_CO_TRY(schema::EnrollGrant grant, co_await ask_servers(application, stop));
  STEPPE_CO_TRY(schema::Enrollment fresh, accept_grant(std::move(application), std::move(grant)));
  if (fresh.grant().voucher().empty()) must_ask_ = true;
  co_return take(std::move(fresh));
}

io::Task<Result<>> Renewer::save() {
  if (!std::exchange(unsaved_, false)) co_return Result<>();

  auto work = [directory = parts_.data_dir, copy = enrollment_] { return write_enrollment(directory, copy); };
  Result<> written = co_await io::run_blocking(parts_.loop, std::move(work));
  if (written.ok()) parts_.saved(enrollment_);
  else unsaved_ = true;
  co_return written;
}

io::Task<void> Renewer::run(std::stop_token stop) {
  io::Scope beside(parts_.loop);
  beside.spawn(follow_authority(stop));
  beside.spawn(follow_refusals(stop));
  io::Backoff while_denied(parts_.loop, parts_.rng, kWhileRefused);
  io::Backoff backoff(parts_.loop, parts_.rng, {500ms, std::max<Duration>(1min, parts_.edge_pings)});

  while (!stop.stop_requested()) {
    news_.reset();
    const Result<> renewed = co_await renew_if_due(stop);
    const Result<> saved = co_await save();
    if (!renewed.ok()) must_ask_ = true;

    denied_ = !renewed.ok() && renewed.error().code() == Code::kDenied;
    if (denied_) {
      parts_.logger.error("the servers refuse this agent", {{"error", renewed.error()}});
      (void)co_await while_denied.wait(stop);
      continue;
    }
    while_denied.reset();

    const Duration often((enrollment_.grant().expires() - enrollment_.grant().issued()) / 20);
    if (renewed.ok() && saved.ok()) backoff.reset();
    const Duration pause = std::min(often, renewed.ok() && saved.ok() ? kLongestLook : backoff.next());
    if (backoff.worth_logging()) {
      if (!renewed.ok()) parts_.logger.warn("the certificate is not renewed", {{"error", renewed.error()}});
      if (!saved.ok()) parts_.logger.warn("the certificate is not saved", {{"error", saved.error()}});
    }
    (void)co_await news_.wait(io::Deadline::in(parts_.loop, pause, stop));
  }
  co_await beside.join();
}

}  // namespace steppe::enrollment
