#include "agent/content/tracker/file_tracker.h"

#include <format>

#include "agent/lib/content_names/content_names.h"
#include "agent/lib/content_names/shared_name.h"
#include "agent/os/images/neighbour_protocol.h"
#include "agent/os/rollout/image_endpoint.h"
#include "agent/os/rollout/sources.h"
#include "agent/server/content/needs.h"
#include "agent/server/core/led.h"
#include "agent/server/nodes/node_endpoint.h"

namespace steppe::content {
namespace {

constexpr Duration kGrantLasts = std::chrono::minutes(1), kForgetEvery = std::chrono::minutes(1);
constexpr int kMaxAvoided = 64;

bool may_have(const state::Snapshot& snapshot, const state::NodeView& node, const schema::SharedFile& file) {
  if (!is_digest(file.digest())) return false;
  if (!file.namespace_().empty()) return node_may_share(snapshot, node, file);
  return file.repository().empty() && rollout::may_fetch(snapshot, node.id().text(), digits_of(file.digest()));
}

}  // namespace

void FileTracker::add_methods(endpoint::Dispatcher& dispatcher) {
  dispatcher.add<endpoint::Method::kContentShare>(core_.loop, std::bind_front(&FileTracker::share, this));
  core_.file_holders = std::bind_front(&FileTracker::holders, this);
}

std::shared_ptr<const scheduler::FileHolders> FileTracker::holders() {
  if (large_files_.empty()) return nullptr;
  if (!published_) published_ = std::make_shared<const LargeFiles>(large_files_);
  return published_;
}

const FileTracker::Peer* FileTracker::find_peer(const std::string& name) const {
  const auto found = peers_.find(name.substr(0, name.find('/')));
  return found != peers_.end() && found->second.name == name ? &found->second : nullptr;
}

void FileTracker::set_held(Peer& peer, std::optional<schema::HeldFiles> held) {
  const schema::HeldFiles none;
  const schema::HeldFiles &before = peer.held ? *peer.held : none, &after = held ? *held : none;
  for (const schema::SharedFile& file : before.files()) files_[{peer.site, shared_name(file)}].remove_holder(peer.name);
  for (const schema::SharedFile& file : after.files())
    files_[{peer.site, shared_name(file)}].add_holder(peer.name, file.size());

  large_files_.replace(peer.id, before, after);
  published_.reset();
  peer.held = std::move(held);
}

void FileTracker::forget_old(const state::Snapshot& snapshot) {
  const MonoTime now = core_.loop.now();
  if (now - forgotten_at_ < kForgetEvery) return;
  forgotten_at_ = now;

  for (auto at = peers_.begin(); at != peers_.end();) {
    Peer& peer = at->second;
    std::erase_if(peer.granted_until, [&](const auto& grant) { return grant.second < now; });
    const bool is_gone = !snapshot.node(peer.id);
    if (is_gone) set_held(peer, std::nullopt);
    at = is_gone ? peers_.erase(at) : std::next(at);
  }
  for (auto at = files_.begin(); at != files_.end();)
    at = at->second.forget_old(now) ? files_.erase(at) : std::next(at);
}

bool FileTracker::is_granted(const state::Snapshot& snapshot, const state::NodeView& node, Peer& peer,
                             const schema::SharedFile& file) const {
  const MonoTime now = core_.loop.now();
  const std::string name = shared_name(file);
  const auto grant = peer.granted_until.find(name);
  if (grant != peer.granted_until.end() && now < grant->second) return true;

  if (peer.granted_until.size() >= kMaxHeldFiles || !may_have(snapshot, node, file)) return false;
  peer.granted_until[name] = now + kGrantLasts;
  return true;
}

void FileTracker::choose_source(const state::Snapshot& snapshot, const schema::ContentShareRequest& request,
                                schema::ContentShareReply& reply) {
  const Peer& asker = peers_.at(request.node_id());
  if (asker.site.empty()) return;

  // Behind different routers two nodes may have the same address.
  const auto can_serve = [&](const std::string& name) {
    const Peer* peer = find_peer(name);
    if (peer == nullptr || peer->site != asker.site || peer->address == asker.address) return false;
    const auto node = snapshot.node(peer->id);
    return node && node->status() == state::NodeStatus::kReady;
  };
  const std::string name = shared_name(request.download().file());
  const SiteFile::Choice choice =
      files_[{asker.site, name}].choose(asker.name, request.download(), can_serve, core_.loop.now());

  reply.set_size(choice.size);
  if (choice.node_id.empty()) return;
  const Peer& source = *find_peer(choice.node_id);
  reply.set_source_node_id(choice.node_id);
  reply.set_source_address(source.address);
  reply.set_source_key(images::share_key(source.key, name).reveal());
  reply.set_source_bytes(choice.bytes);
}

io::Task<endpoint::Outcome<>> FileTracker::share(const schema::ContentShareRequest& request, const endpoint::Call& call,
                                                 schema::ContentShareReply& reply) {
  if (!core_.leader) STEPPE_CO_TRY_VOID(co_await server::wait_to_lead(core_, call.deadline()));
  const state::Snapshot snapshot = core_.store.snapshot();
  STEPPE_CO_TRY(const state::NodeView node, server::node_of_request(snapshot, request.node_id(), request.secret_id()));
  const auto listed = static_cast<size_t>(std::max(request.held().files_size(), request.held().images_size()));
  if (listed > kMaxHeldFiles || request.download().avoid_size() > kMaxAvoided)
    co_return endpoint::too_large(std::format("a node may report {} files and as many images", kMaxHeldFiles));
  forget_old(snapshot);

  // Another key means that the agent has started again, and has yet to find its files.
  Peer& peer = peers_.try_emplace(request.node_id(), Peer{node.id()}).first->second;
  const std::string site = rollout::neighbourhood_of(node.datacenter(), request.address());
  if (site != peer.site || request.key() != peer.key.reveal()) set_held(peer, std::nullopt);
  peer.site = site;
  peer.address = request.address();
  peer.key = Secret(request.key());
  peer.name = std::format("{}/{:.8}", request.node_id(), images::share_key(peer.key, "mark").reveal());

  if (request.has_held() && (!peer.held || request.held_version() > peer.held_version)) {
    set_held(peer, request.held());
    peer.held_version = request.held_version();
  }
  reply.set_lacks_held(!peer.held || request.held_version() > peer.held_version);
  if (!request.has_download()) co_return endpoint::Outcome<>();

  // It is no 403, which would tell the node that its secret is wrong.
  if (!is_granted(snapshot, node, peer, request.download().file()))
    co_return endpoint::Failure(409, Code::kExists, "no job of this node names that file");
  choose_source(snapshot, request, reply);
  co_return endpoint::Outcome<>();
}

}  // namespace steppe::content
