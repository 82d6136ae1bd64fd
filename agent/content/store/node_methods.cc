#include "agent/content/store/node_methods.h"

#include <algorithm>
#include <format>

#include "agent/lib/content_names/content_names.h"
#include "agent/model/advice/command_line.h"
#include "agent/server/content/manifests.h"
#include "agent/server/core/led.h"
#include "agent/server/nodes/node_endpoint.h"
#include "agent/state/edge/edge_nodes.h"
#include "agent/state/settings/cluster_settings.h"
#include "agent/state/tables/tables.h"
#include "init/sys/bulk/priority.h"

namespace steppe::content {
namespace {

using endpoint::Failure;
using endpoint::Outcome;
using KeepReply = schema::ContentKeepReply;

constexpr Duration kNeedRemembered = std::chrono::minutes(1), kTurnLasts = std::chrono::seconds(30);
constexpr size_t kMaxRemembered = 65'536;

// It is no 403, which would tell the node that its secret is wrong.
Failure not_needed() { return {409, Code::kExists, "no job of this node names that image or artifact"}; }

ServerFiles::Upload upload_of(const schema::ContentKeepRequest& request) {
  return {.id = hex(upgrade::sha256(as_bytes(blob_key(request.namespace_(), request.digest()))))};
}

}  // namespace

void NodeMethods::add_methods(endpoint::Dispatcher& dispatcher) {
  const server::LedMethods methods{dispatcher, core_, *this};
  methods.add<endpoint::Method::kContentFetch>(&NodeMethods::fetch);
  dispatcher.add<endpoint::Method::kContentKeep>(core_.loop, std::bind_front(&NodeMethods::keep, this));
}

bool NodeMethods::needs(const state::Snapshot& snapshot, const state::NodeView& node, const std::string& space,
                        const std::string& digest) {
  const MonoTime now = core_.loop.now();
  const std::string prefix = node.id().text() + " ";
  const auto known = needed_until_.find(prefix + blob_key(space, digest));
  if (known != needed_until_.end() && now < known->second) return true;

  if (!names_digest(snapshot, space, names_for_node(snapshot, node, space), digest)) return false;

  if (needed_until_.size() >= kMaxRemembered) needed_until_.clear();
  needed_until_[prefix + blob_key(space, digest)] = now + kNeedRemembered;
  return true;
}

Outcome<> NodeMethods::resolve_tag(const schema::ContentReadRequest& request, schema::ContentReadReply& reply) {
  const state::Snapshot snapshot = core_.store.snapshot();
  STEPPE_TRY(const state::NodeView node, server::node_of_request(snapshot, request.node_id(), request.secret_id()));
  if (!names_repository(names_for_node(snapshot, node, request.namespace_()), request.repository()))
    return not_needed();

  const auto manifest = find_blob(snapshot, request.namespace_(), request.repository(), request.tag());
  if (!manifest) {
    return Failure(404, Code::kNotFound,
                   std::format("namespace {} has no such image: push it with {}", request.namespace_(),
                               CommandLine("container image push").in(request.namespace_()).quoted()));
  }
  reply.set_digest(manifest->digest());
  return {};
}

NodeMethods::Done NodeMethods::fetch(const schema::ContentReadRequest& request, const Call& call,
                                     schema::ContentReadReply& reply) {
  if (!request.tag().empty()) co_return resolve_tag(request, reply);

  std::optional<schema::ContentBlob> blob, base;
  {
    const state::Snapshot snapshot = core_.store.snapshot();
    STEPPE_CO_TRY(const state::NodeView node,
                  server::node_of_request(snapshot, request.node_id(), request.secret_id()));
    if (!is_digest(request.digest()) || !needs(snapshot, node, request.namespace_(), request.digest()))
      co_return not_needed();

    blob = find_blob(snapshot, request.namespace_(), request.repository(), request.digest());
    if (blob) base = choose_base(snapshot, *blob, request);
  }
  if (!blob) {
    co_return Failure(
        404, Code::kNotFound,
        std::format("namespace {} has no file {}: push it again", request.namespace_(), request.digest()));
  }
  reply.set_digest(blob->digest());
  reply.set_size(blob->size());

  if (request.in_place()) {
    reply.set_preparing(co_await parts_.copies.fetch_for_a_while(*blob, call.deadline().stop));
    co_return Outcome<>();
  }

  // Without a delta the node asks again, for the whole file.
  if (!request.bases().empty()) {
    if (base) (void)co_await bulk::run(core_.loop, [&] { return deltas_.read(*base, *blob, request, reply); });
    co_return Outcome<>();
  }

  STEPPE_CO_TRY(*reply.mutable_data(),
                co_await parts_.copies.read(blob->digest(), request.offset(), request.most(), call.deadline().stop));
  if (!request.compress()) co_return Outcome<>();

  auto frame = co_await bulk::run(core_.loop, [&] { return compressed_piece(reply.data()); });
  reply.set_compressed(frame.has_value());
  if (frame) reply.set_data(*std::move(frame));
  co_return Outcome<>();
}

// Drops kept pulls that no job needs, if that makes the room.
io::Task<bool> NodeMethods::has_room_for_pull(uint64_t size) {
  const uint64_t limit = cluster_settings::kKeptPulls.value(core_.store.snapshot()) << 20;
  if (limit == 0 || size > std::min(limit, kMaxFile.count)) co_return false;

  const Result<io::Permits::Held> turn = co_await parts_.row_changes.take();
  const auto plan = [&, snapshot = core_.store.snapshot()] {
    return excess_pulls(snapshot, limit - size, Needed::kStay);
  };
  Writes excess = co_await io::run_blocking(core_.loop, plan);
  const auto dropped = co_await parts_.commit(std::move(excess));
  if (!dropped.ok() || kept_pull_bytes(core_.store.snapshot()) > limit - size) co_return false;

  const Outcome<> room = co_await parts_.copies.make_room(size, Copies::For::kPull);
  co_return room.ok();
}

NodeMethods::Done NodeMethods::write_row(const schema::ContentKeepRequest& request, uint64_t size,
                                         std::stop_token stop) {
  schema::ContentBlob blob;
  if (request.is_manifest()) {
    std::string text;
    while (text.size() < size) {
      STEPPE_CO_TRY(const std::string piece,
                    co_await parts_.copies.read(request.digest(), text.size(), kPieceBytes, stop));
      if (piece.empty() || size > kMaxManifest.count) co_return endpoint::bad_request("the manifest is not kept");
      text += piece;
    }
    STEPPE_CO_TRY(DescribedManifest manifest,
                  co_await io::run_blocking(core_.loop, [&] { return describe_manifest(text, ""); }));
    blob = std::move(manifest.row);
  }
  blob.set_namespace_(request.namespace_());
  blob.set_digest(request.digest());
  blob.set_size(size);
  blob.set_stored_at(core_.loop.wall().unix_ns);
  blob.add_repositories(request.repository());

  STEPPE_CO_TRY(const io::Permits::Held turn, co_await parts_.row_changes.take());
  const std::string key = blob_key(request.namespace_(), request.digest());
  Writes writes = parts_.collection_row_writes();
  writes.push_back(
      tables::kContentBlobs.put(key, merged_row(tables::kContentBlobs.find(core_.store.snapshot(), key), blob)));
  STEPPE_CO_TRY_VOID(co_await parts_.commit(std::move(writes)));
  co_return Outcome<>();
}

NodeMethods::Done NodeMethods::claim(const schema::ContentKeepRequest& request, std::stop_token stop,
                                     KeepReply& reply) {
  const std::string key = blob_key(request.namespace_(), request.digest());
  if (const auto row = tables::kContentBlobs.find(core_.store.snapshot(), key)) {
    const Copies::Census census = co_await parts_.copies.take_census({row->digest()}, stop);
    if (!census.held.empty()) {
      // Images of one namespace share layers.
      if (!std::ranges::contains(row->repositories(), request.repository()))
        STEPPE_CO_TRY_VOID(co_await write_row(request, row->size(), stop));
      reply.set_turn(KeepReply::KEPT);
      co_return Outcome<>();
    }
  }

  std::erase_if(turns_, [now = core_.loop.now()](const auto& turn) { return turn.second.until < now; });
  const auto [turn, is_new] = turns_.try_emplace(key, Turn{.node_id = request.node_id()});
  const bool is_own = turn->second.node_id == request.node_id();
  reply.set_turn(is_own ? KeepReply::YOURS : KeepReply::WAIT);
  if (is_own) turn->second.until = core_.loop.now() + kTurnLasts;
  if (!is_new || co_await has_room_for_pull(request.size())) co_return Outcome<>();

  turns_.erase(key);
  reply.set_turn(KeepReply::NOT_KEPT);
  co_return Outcome<>();
}

NodeMethods::Done NodeMethods::take_piece(const schema::ContentKeepRequest& request, KeepReply& reply) {
  const std::string key = blob_key(request.namespace_(), request.digest());
  const auto turn = turns_.find(key);
  if (turn == turns_.end() || turn->second.node_id != request.node_id()) co_return Outcome<>();
  turn->second.until = core_.loop.now() + kTurnLasts;

  const uint64_t end = request.offset() + request.data().size();
  if (end < request.offset() || end > request.size())
    co_return endpoint::bad_request("the piece reaches past the file's end");
  const bool has_room = request.offset() > 0 || co_await has_room_for_pull(request.size());
  const Outcome<> piece_fits = co_await parts_.copies.make_room(request.data().size(), Copies::For::kPull);
  if (!has_room || !piece_fits.ok()) co_return Outcome<>();

  const ServerFiles::Upload upload = upload_of(request);
  const auto append = [&] {
    return parts_.files.append(upload, request.offset(), as_bytes(request.data()), ServerFiles::Unknown::kBegin);
  };
  STEPPE_CO_TRY(const uint64_t arrived, co_await bulk::run(core_.loop, append));
  reply.set_offset(arrived);
  reply.set_turn(KeepReply::YOURS);
  if (arrived < request.size()) co_return Outcome<>();

  co_await parts_.copies.expect_row(request.digest());
  STEPPE_CO_TRY(const Form form,
                co_await bulk::run(core_.loop, [&] { return parts_.files.finish(upload, request.digest()); }));
  STEPPE_CO_TRY_VOID(co_await write_row(request, form.size, {}));
  turns_.erase(key);
  reply.set_turn(KeepReply::KEPT);
  co_return Outcome<>();
}

NodeMethods::Done NodeMethods::keep(const schema::ContentKeepRequest& request, const Call& call, KeepReply& reply) {
  if (!core_.leader) STEPPE_CO_TRY_VOID(co_await server::wait_to_lead(core_, call.deadline()));
  {
    const state::Snapshot snapshot = core_.store.snapshot();
    STEPPE_CO_TRY(const state::NodeView node,
                  server::node_of_request(snapshot, request.node_id(), request.secret_id()));
    if (cluster_settings::kKeptPulls.value(snapshot) == 0) co_return Outcome<>();

    // A node must not put anything into the namespace's own repositories.
    const bool is_outside = !request.repository().empty() && !request.repository().starts_with(pushed_repository(""));
    if (!is_outside || !is_digest(request.digest())) co_return not_needed();
    if (!pins_.expects(snapshot, request)) {
      if (!needs(snapshot, node, request.namespace_(), request.digest())) co_return not_needed();
      if (request.step() == schema::ContentKeepRequest::CLAIM &&
          !names_repository(names_for_node(snapshot, node, request.namespace_()), request.repository()))
        co_return not_needed();
    }

    if (state::is_edge(node)) {
      if (find_blob(snapshot, request.namespace_(), request.repository(), request.digest()))
        reply.set_turn(KeepReply::KEPT);
      else if (pins_.fetch_for(snapshot, node, request)) reply.set_turn(KeepReply::WAIT);
      co_return Outcome<>();
    }
  }

  if (request.step() == schema::ContentKeepRequest::CLAIM)
    co_return co_await claim(request, call.deadline().stop, reply);
  if (request.step() == schema::ContentKeepRequest::PIECE) co_return co_await take_piece(request, reply);

  const auto turn = turns_.find(blob_key(request.namespace_(), request.digest()));
  if (turn == turns_.end() || turn->second.node_id != request.node_id()) co_return Outcome<>();
  turns_.erase(turn);
  (void)co_await io::run_blocking(core_.loop, [&] { return parts_.files.cancel(upload_of(request)), true; });
  co_return Outcome<>();
}

}  // namespace steppe::content
