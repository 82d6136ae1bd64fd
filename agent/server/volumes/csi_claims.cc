#include "agent/server/volumes/csi_claims.h"

#include <algorithm>
#include <format>

#include "agent/model/advice/command_line.h"
#include "agent/server/core/duty_list.h"
#include "agent/state/tables/item_index.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/access.h"
#include "agent/volumes/csi_messages.h"

namespace steppe::server {

using endpoint::Outcome;
using schema::CSIClaim;
using schema::CSIVolume;

namespace {

constexpr const char* kAttaching = "attaching";
constexpr const char* kHeld = "held";
constexpr const char* kDetaching = "detaching";
constexpr int kMostClaims = 4096;  // of one volume, whose row holds them
constexpr io::Backoff::Steps kReleaseBackoff{std::chrono::seconds(1), std::chrono::seconds(30)};

Error not_yet(std::string why) { return {Code::kUnavailable, std::move(why)}; }

CSIClaim* claim_of(CSIVolume& volume, const std::string& alloc_id) {
  const auto found = std::ranges::find(*volume.mutable_claims(), alloc_id, &CSIClaim::alloc_id);
  return found == volume.mutable_claims()->end() ? nullptr : &*found;
}

std::vector<CSIClaim> claims_at(const state::Snapshot& snapshot, const CsiClaims::Place& place) {
  std::vector<CSIClaim> claims;
  if (const auto volume = volumes::find_csi_volume(snapshot, place.space, place.volume)) {
    std::ranges::copy_if(volume->claims(), std::back_inserter(claims),
                         [&](const CSIClaim& claim) { return claim.node_id() == place.node; });
  }
  return claims;
}

std::string detach_command(const CsiClaims::Place& place, std::string_view name = "volume detach") {
  return CommandLine(name).in(place.space).operand(place.volume).operand(place.node.substr(0, 8)).quoted();
}

std::string turn_of(const CsiClaims::Place& place) { return volumes::key_of({place.space, place.volume, place.node}); }

}  // namespace

std::string claim_waits_for(const state::Snapshot& snapshot, const CSIVolume& volume, const CSIClaim& claim) {
  const auto alloc = volumes::find_alloc(snapshot, claim.alloc_id());
  const std::string node = node_for_people(snapshot, claim.node_id());
  if (!alloc || alloc->client_terminal() || claim.state() == kDetaching)
    return claim.waiting().empty() ? "the volume is being unmounted from node " + node : claim.waiting();
  const auto view = volumes::find_node(snapshot, claim.node_id());
  if (view && view->status() != state::NodeStatus::kDisconnected)
    return alloc->terminal() ? "its allocation is stopping" : "";
  return std::format("node {} is silent and may still be writing. Once it is powered off, {}run {}", node,
                     alloc->terminal() ? "" : "stop the allocation and ",
                     detach_command({volume.namespace_(), volume.id(), claim.node_id()}));
}

Outcome<> CsiClaims::admit(CSIVolume& volume, const Place& place, const std::string& alloc_id,
                           const schema::VolumeRequest& request) {
  const state::Snapshot snapshot = core_.store.snapshot();
  if (volumes::alloc_ended(snapshot, alloc_id)) return not_yet("the servers know the allocation as ended");
  if (volume.deleting()) return Error(Code::kNotFound, "the volume is being deleted");
  std::optional<volumes::Use> use = volumes::use_of(request, volume.requested_capabilities());
  if (!use) return Error(Code::kInvalid, std::format("the volume has no capability {}", request.access_mode()));
  use->node_id = place.node;
  for (const CSIClaim& other : volume.claims()) {
    const bool leaves_here = other.node_id() == place.node && other.state() == kDetaching;
    const bool clashes =
        other.alloc_id() != alloc_id && volumes::clash(volumes::Type::kCsi, *use, volumes::use_of(other));
    if (!leaves_here && !clashes) continue;
    const std::string why = claim_waits_for(snapshot, volume, other);
    return not_yet(
        std::format("allocation {} has claimed it{}{}", other.alloc_id().substr(0, 8), why.empty() ? "" : ": ", why));
  }
  CSIClaim* claim = claim_of(volume, alloc_id);
  if (claim != nullptr && (claim->writes() != use->writes || claim->access_mode() != use->access_mode))
    return Error(Code::kInvalid, "the group has two volume blocks that use it in different ways");
  const bool is_new = claim == nullptr;
  if (is_new) {
    if (volume.claims_size() >= kMostClaims)
      return Error(Code::kExhausted, std::format("a volume has at most {} claims", kMostClaims));
    const auto plugin = volumes::node_plugin(snapshot, volume.plugin_id(), place.node);
    if (!plugin || !plugin->healthy())
      return not_yet(std::format("CSI plugin {} is not healthy on the node", volume.plugin_id()));
    claim = volume.add_claims();
    claim->set_alloc_id(alloc_id);
    claim->set_node_id(place.node);
    claim->set_external_node_id(plugin->node_info().id());
    claim->set_writes(use->writes);
    claim->set_access_mode(use->access_mode);
    claim->set_attachment_mode(use->attachment_mode);
    claim->set_state(kHeld);
  }

  // A node plugin names the controller service whether or not one is deployed. So a volume waits for a controller only
  // if there is one, or one has attached it before. One that comes late attaches it when the node asks again.
  const Result<schema::CSIControllerInfo> controller = context_.controller(volume.plugin_id());
  const bool expected = volume.controller_required() ||
                        !volumes::instances_of(snapshot, volume.plugin_id(), volumes::kController).empty();
  if (is_new && expected && !controller.ok()) return controller.error();
  if (!claim->attaches() && controller.ok() && controller->supports_attach_detach()) {
    claim->set_attaches(true);
    claim->set_state(kAttaching);
    volume.set_controller_required(true);
  }

  claim->set_generation(volume.modify_index());
  claim->clear_waiting();
  return {};
}

io::Task<Outcome<>> CsiClaims::claim(Place place, std::string alloc_id, schema::VolumeRequest request,
                                     schema::CSIClaimReply& reply, io::Deadline deadline) {
  STEPPE_CO_TRY(const auto turn, co_await context_.turns.take(turn_of(place), deadline));
  const auto edit = [&](CSIVolume& volume) { return admit(volume, place, alloc_id, request); };
  CSIVolume& volume = *reply.mutable_volume();
  STEPPE_CO_TRY(volume, co_await context_.change(place.space, place.volume, edit));
  *reply.mutable_claim() = *claim_of(volume, alloc_id);
  reply.mutable_meta()->set_index(volume.modify_index());
  volume.clear_claims();
  STEPPE_CO_TRY_VOID(context_.unseal(volume));
  const schema::CSIMountOptions& own = request.mount_options();
  if (!own.fs_type().empty()) volume.mutable_mount_options()->set_fs_type(own.fs_type());
  if (!own.mount_flags().empty()) *volume.mutable_mount_options()->mutable_mount_flags() = own.mount_flags();
  if (reply.claim().state() == kHeld) co_return Outcome<>();
  co_return co_await attach(place, reply, deadline.stop);
}

io::Task<Outcome<>> CsiClaims::attach(Place place, schema::CSIClaimReply& reply, std::stop_token stop) {
  const CSIVolume& volume = reply.volume();
  CSIClaim& claim = *reply.mutable_claim();
  STEPPE_CO_TRY(const schema::CSIControllerInfo controller, context_.controller(volume.plugin_id()));
  csi::ControllerPublish publish;
  publish.set_volume_id(volume.external_id());
  publish.set_node_id(claim.external_node_id());
  *publish.mutable_volume_capability() =
      volumes::csi_capability(claim.access_mode(), claim.attachment_mode(), volume.mount_options());
  publish.set_readonly(!claim.writes() && controller.supports_read_only_attach());
  *publish.mutable_secrets() = volume.secrets();
  *publish.mutable_volume_context() = volume.context();
  csi::ControllerPublishReply published;
  STEPPE_CO_TRY_VOID(
      co_await context_.call_controller(volume.plugin_id(), "ControllerPublishVolume", publish, published, stop));
  *claim.mutable_publish_context() = published.publish_context();
  claim.set_state(kHeld);
  const auto hold = [&](CSIVolume& now) -> Outcome<> {
    CSIClaim* stored = claim_of(now, claim.alloc_id());
    if (stored == nullptr || stored->state() != kAttaching || stored->generation() != claim.generation())
      return not_yet("the claim changed while the volume was attached");
    *stored = claim;
    return {};
  };
  STEPPE_CO_TRY(const CSIVolume stored, co_await context_.change(place.space, place.volume, hold));
  reply.mutable_meta()->set_index(stored.modify_index());
  co_return Outcome<>();
}

// Brings the claims that have ended to "detaching".
io::Task<Outcome<>> CsiClaims::unmount(Place place, Word word, std::stop_token stop) {
  const std::vector<CSIClaim> claims = claims_at(core_.store.snapshot(), place);
  const auto ended = [&](const CSIClaim& claim) {
    const auto alloc = volumes::find_alloc(core_.store.snapshot(), claim.alloc_id());
    return !alloc || alloc->client_terminal() || (word != Word::kNode && alloc->terminal());
  };
  const bool gone = node_is_gone(core_.store.snapshot(), place.node);
  const bool fences =
      gone && std::ranges::all_of(claims, [&](const auto& one) { return one.attaches() && ended(one); });
  std::map<std::string, uint64_t> unmounted;  // generations by allocation
  Outcome<> result;
  for (const CSIClaim& claim : claims) {
    if (claim.state() == kDetaching || !ended(claim)) continue;
    Outcome<> done = not_yet("it is down");
    if (!gone) {
      schema::CSINodeRequest request;
      request.mutable_write()->set_namespace_(place.space);
      request.set_node_id(place.node);
      request.set_volume_id(place.volume);
      request.set_claimant(claim.alloc_id());
      schema::CSINodeReply unused;
      done = co_await context_.call_node(endpoint::Method::kClientCSIUnpublish, request, unused, stop);
    }
    // kExists: the node says that the allocation runs, which no operator's word outweighs.
    if (done.ok() || fences || (word != Word::kNode && done.error().code() != Code::kExists)) {
      unmounted[claim.alloc_id()] = claim.generation();
      continue;
    }
    result = not_yet(std::format(
        "node {} has not unmounted the volume and may still be writing ({}). Once it is "
        "powered off or the volume is unmounted there, run {}",
        node_for_people(core_.store.snapshot(), place.node), done.error().message(), detach_command(place)));
  }
  const auto mark = [&](CSIVolume& volume) -> Outcome<> {
    for (const auto& [alloc_id, generation] : unmounted) {
      CSIClaim* claim = claim_of(volume, alloc_id);
      if (claim != nullptr && claim->generation() == generation) claim->set_state(kDetaching);
    }
    return {};
  };
  STEPPE_CO_TRY_VOID(co_await context_.change(place.space, place.volume, mark));
  co_return result;
}

// Removes the detaching claims. The controller detaches the volume with the node's last one.
io::Task<Outcome<>> CsiClaims::detach(Place place, Word word, std::stop_token stop) {
  std::optional<CSIVolume> volume = volumes::find_csi_volume(core_.store.snapshot(), place.space, place.volume);
  std::vector<CSIClaim> leaving = claims_at(core_.store.snapshot(), place);
  const bool last = std::erase_if(leaving, [](const CSIClaim& claim) { return claim.state() != kDetaching; }) == 0;
  if (!volume || leaving.empty()) co_return Outcome<>();
  if (last && std::ranges::any_of(leaving, &CSIClaim::attaches)) {
    STEPPE_CO_TRY_VOID(context_.unseal(*volume));
    csi::ControllerUnpublish unpublish;
    unpublish.set_volume_id(volume->external_id());
    unpublish.set_node_id(leaving.front().external_node_id());
    *unpublish.mutable_secrets() = volume->secrets();
    csi::Empty unused;
    const Outcome<> done =
        co_await context_.call_controller(volume->plugin_id(), "ControllerUnpublishVolume", unpublish, unused, stop);
    if (!done.ok() && word != Word::kForce) {
      co_return not_yet(
          std::format("the controller has not detached the volume from node {} ({}). Once it is detached "
                      "in the storage system, run {}",
                      node_for_people(core_.store.snapshot(), place.node), done.error().message(),
                      detach_command(place, "volume detach -force")));
    }
  }
  const auto remove = [&](CSIVolume& now) -> Outcome<> {
    auto& claims = *now.mutable_claims();
    const auto left = [&](const CSIClaim& claim) {
      return std::ranges::any_of(leaving, [&](const CSIClaim& one) {
        return one.alloc_id() == claim.alloc_id() && one.generation() == claim.generation();
      });
    };
    claims.erase(std::remove_if(claims.begin(), claims.end(), left), claims.end());
    return {};
  };
  STEPPE_CO_TRY_VOID(co_await context_.change(place.space, place.volume, remove));
  co_return Outcome<>();
}

io::Task<Outcome<>> CsiClaims::release(Place place, Word word, io::Deadline deadline) {
  STEPPE_CO_TRY(const auto turn, co_await context_.turns.take(turn_of(place), deadline));
  const Outcome<> unmounted = co_await unmount(place, word, deadline.stop);
  const Outcome<> detached = co_await detach(place, word, deadline.stop);
  if (unmounted.ok() && detached.ok()) co_return Outcome<>();
  const endpoint::Failure why = detached.ok() ? unmounted.error() : detached.error();
  if (deadline.stop.stop_requested()) co_return why;
  const auto note = [&](CSIVolume& volume) -> Outcome<> {
    for (CSIClaim& claim : *volume.mutable_claims()) {
      const bool over = claim.state() == kDetaching || volumes::alloc_ended(core_.store.snapshot(), claim.alloc_id());
      if (claim.node_id() == place.node && over) claim.set_waiting(why.message());
    }
    return {};
  };
  (void)co_await context_.change(place.space, place.volume, note);  // the next attempt notes it again
  co_return why;
}

io::Task<void> CsiClaims::try_release(Place place, std::stop_token stop) {
  const Outcome<> done = co_await release(place, Word::kNode, {.stop = stop});
  if (done.ok()) {
    retries_.erase(place);
  } else {
    Retry& retry = retries_.try_emplace(place, io::Backoff(core_.loop, core_.rng, kReleaseBackoff)).first->second;
    retry.at = core_.loop.now() + retry.backoff.next();
    if (retry.backoff.failures() == 3)
      core_.log.warn("a claim of a CSI volume is not released", {{"volume", place.volume}, {"why", done.error()}});
  }
  releasing_.erase(place);
  note_change();
}

void CsiClaims::note_change() {
  look_at_ = core_.loop.now();
  core_.duties.wake(Duty::kVolumes);
}

void CsiClaims::retry_now() {
  if (retries_.empty()) return;
  retries_.clear();
  note_change();
}

void CsiClaims::note_ended_alloc(const state::Snapshot& snapshot, const std::string& alloc_id) {
  for (const auto& volume : tables::kCsiVolumesByClaimingAlloc.list(snapshot, alloc_id)) {
    noted_.insert(volumes::key_of({volume.namespace_(), volume.id()}));
    note_change();
  }
}

io::Task<Result<>> CsiClaims::release_due(DutyPass& pass) {
  std::set<std::string> keys = pass.changes.keys(tables::kCsiVolumes);
  if (keys.empty() && core_.loop.now() < look_at_) {
    pass.again_at(look_at_);
    co_return Result<>();
  }
  keys.merge(std::exchange(noted_, {}));
  look_at_ = io::Deadline().at;

  std::set<Place> due;
  for (const std::string& key : keys) {
    STEPPE_CO_TRY_VOID(co_await pass.yield());
    const state::Snapshot snapshot = core_.store.snapshot();
    const schema::CSIVolume volume = tables::kCsiVolumes.find_or_new(snapshot, key).row;
    for (const CSIClaim& claim : volume.claims()) {
      if (claim.state() != kDetaching && !volumes::alloc_ended(snapshot, claim.alloc_id())) continue;
      due.insert({volume.namespace_(), volume.id(), claim.node_id()});
      noted_.insert(key);
    }
  }

  std::erase_if(retries_, [&](const auto& retry) { return !due.contains(retry.first); });
  for (const Place& place : due) {
    const auto retry = retries_.find(place);
    if (retry != retries_.end() && retry->second.at > core_.loop.now()) look_at_ = std::min(look_at_, retry->second.at);
    else if (releasing_.insert(place).second) pass.tasks.spawn(try_release(place, pass.stop));
  }
  pass.again_at(look_at_);
  co_return Result<>();
}

}  // namespace steppe::server
