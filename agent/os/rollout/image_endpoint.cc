#include "agent/os/rollout/image_endpoint.h"

#include <algorithm>
#include <format>

#include "agent/os/images/fit.h"
#include "agent/os/rollout/profile_rows.h"
#include "agent/os/rollout/rows.h"
#include "agent/os/rollout/rules.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/core/led.h"
#include "agent/server/core/query.h"
#include "agent/server/nodes/node_endpoint.h"
#include "agent/state/tables/tables.h"
#include "init/sys/bulk/priority.h"

namespace steppe::rollout {
namespace {

using namespace std::chrono_literals;
using endpoint::Method;
using endpoint::Outcome;

constexpr uint64_t kLargestPiece = 512 << 10;
constexpr Duration kPieceLimit = 1min;
constexpr Duration kAskForCopy = 5s;
constexpr Duration kLookAtFilesAgain = 5s;
constexpr Duration kStrayKept = 1h;  // an upload that broke off goes on within it

endpoint::Failure nobody_takes_images() {
  return endpoint::bad_request(
      "no machine of this cluster takes images: nodes on ordinary hosts do not, nor do those that started from an "
      "unsigned one. Join one machine that has started from an image of this key, then publish it");
}

bool trusts_any_key(const state::Snapshot& snapshot) {
  bool found = false;
  snapshot.each_item(tables::kImageCertificates, {}, state::Order::kForward, [&](const state::ItemView&) {
    found = true;
    return false;
  });
  return found;
}

// The signer's name if any machine of the cluster trusts it.
Outcome<std::string> signer_for_anybody(const state::Snapshot& snapshot, const schema::Image& image) {
  Result<std::string> signer(Code::kNotFound, "");
  snapshot.each_item(tables::kImageCertificates, {}, state::Order::kForward, [&](const state::ItemView& row) {
    signer = images::trusted_signer(image, {row.value()});
    return !signer.ok();
  });
  if (signer.ok()) return *std::move(signer);
  if (signer.error().code() == Code::kNotFound) return nobody_takes_images();
  return endpoint::bad_request("no machine of this cluster trusts it: " + signer.error().message());
}

// The image's own file, and those of the extensions that were published with it.
std::vector<images::Store::File> files_of(const schema::Image& image) {
  std::vector<images::Store::File> files = {{.digest = image.digest(), .size = image.size()}};
  for (const schema::ImageExtension& extension : image.extensions()) {
    if (extension.size() > 0) files.push_back({.digest = extension.digest(), .size = extension.size()});
  }
  return files;
}

}  // namespace

bool may_fetch(const state::Snapshot& snapshot, const std::string& node_id, const std::string& digest) {
  schema::Lease lease;
  (void)tables::kLeases.read(snapshot, node_id, lease);
  if (lease.digest() == digest) return true;

  schema::MachineReport machine;
  (void)tables::kMachines.read(snapshot, node_id, machine);
  return std::ranges::any_of(stored_images(snapshot), [&](const schema::Image& image) {
    return std::ranges::contains(image.extensions(), digest, &schema::ImageExtension::digest) &&
           (image.digest() == lease.digest() || std::ranges::contains(machine.images(), image.digest()) ||
            snapshot.item(tables::kOfferedImages, image.digest()));
  });
}

io::Task<Outcome<>> ImageEndpoint::upload(const schema::ImageUploadRequest& request, const Call&,
                                          schema::ImageUploadReply& reply) {
  if (!trusts_any_key(core_.store.snapshot())) co_return nobody_takes_images();

  auto work = [&] {
    return store_.write(request.digest(), request.offset(), request.size(), as_bytes(request.data()));
  };
  STEPPE_CO_TRY(const uint64_t have, co_await bulk::run(core_.loop, work));
  strays_[request.digest()] = core_.loop.now();
  reply.set_offset(have);
  co_return Outcome<>();
}

// What is refused is not kept.
io::Task<Outcome<schema::Image>> ImageEndpoint::judge(std::string digest) {
  auto work = [this, &digest, snapshot = core_.store.snapshot()]() -> Outcome<schema::Image> {
    const Outcome<std::string> path = store_.find(digest);
    if (!path.ok()) {
      return endpoint::Failure(404, Code::kNotFound, std::format("no file {} was uploaded to the leader", digest));
    }
    Result<schema::Image> image = images::describe_file(*path);
    Outcome<std::string> signer = std::string();
    if (image.ok()) signer = signer_for_anybody(snapshot, *image);
    else signer = endpoint::bad_request(image.error().message());
    if (!signer.ok()) {
      store_.remove(digest);
      return signer.error();
    }
    image->set_digest(digest);
    image->set_signer(*signer);
    return *std::move(image);
  };
  co_return co_await bulk::run(core_.loop, std::move(work));
}

// The servers that have all of the image's files.
io::Task<int64_t> ImageEndpoint::count_copies(schema::Image image, io::Deadline deadline) {
  const std::vector<std::shared_ptr<endpoint::Caller>> others = reach_.other_servers();
  std::vector<bool> complete(others.size() + 1, true);
  for (const images::Store::File& file : files_of(image)) {
    schema::ImageReadRequest request;
    request.set_digest(file.digest);
    schema::ImageReadReply nothing;
    const Outcome<> here = co_await read_here(request, nothing);
    if (!here.ok()) complete.back() = false;
    for (size_t i = 0; i < others.size(); ++i) {
      if (!complete[i]) continue;
      const endpoint::CallContext context{.home = &core_.loop,
                                          .deadline = io::Deadline::in(core_.loop, kAskForCopy, deadline.stop)};
      const auto there = co_await others[i]->call<Method::kImageCopy>(request, context);
      complete[i] = there.ok();
    }
  }
  co_return std::ranges::count(complete, true);
}

// The signed image names its extensions by their digests, so an upload with such a digest needs no other check. True: one
// more of them is here now.
io::Task<bool> ImageEndpoint::note_extensions(schema::Image& image) {
  if (image.extensions().empty()) co_return false;
  auto list_files = [this] { return store_.list().value_or(std::vector<images::Store::File>()); };
  const std::vector<images::Store::File> files = co_await io::run_blocking(core_.loop, list_files);
  bool more = false;
  for (schema::ImageExtension& extension : *image.mutable_extensions()) {
    const auto file = std::ranges::find(files, extension.digest(), &images::Store::File::digest);
    if (extension.size() > 0 || file == files.end() || !file->whole) continue;
    extension.set_size(file->size);
    more = true;
  }
  co_return more;
}

io::Task<Outcome<schema::Image>> ImageEndpoint::admit(std::string digest, std::string by) {
  schema::Image image;
  const bool known = tables::kImages.read(core_.store.snapshot(), digest, image);
  if (!known) {
    STEPPE_CO_TRY(image, co_await judge(digest));
  }
  const bool more = co_await note_extensions(image);
  if (!known || more) {
    image.set_publish_time(core_.loop.wall().unix_ns);
    STEPPE_CO_TRY_VOID(co_await server::ItemBatch().put(tables::kImages, image.digest(), image).commit(core_));
    core_.log.info("image published", {{"version", image.version()}, {"digest", image.digest()}, {"by", by}});
  }
  co_return image;
}

// May be repeated: it then says how many copies there are by now.
io::Task<Outcome<>> ImageEndpoint::publish(const schema::ImageChangeRequest& request, const Call& call,
                                           schema::ImagePublishReply& reply) {
  STEPPE_CO_TRY(*reply.mutable_image(), co_await admit(request.image(), std::string(call.identity().name())));
  reply.set_copies(co_await count_copies(reply.image(), call.deadline()));
  reply.set_servers(static_cast<int64_t>(core_.servers.size()));
  co_return Outcome<>();
}

io::Task<Outcome<>> ImageEndpoint::remove(const schema::ImageChangeRequest& request, const Call&,
                                          schema::GenericReply& reply) {
  STEPPE_CO_TRY(const schema::Image image, find_image(core_.store.snapshot(), request.image()));
  if (const auto open = open_rollout(core_.store.snapshot()); open && rolls_out(*open, image.digest())) {
    co_return endpoint::Failure(409, Code::kUnavailable,
                                std::format("rollout {} needs this image", open->id().substr(0, 8)));
  }
  if (const std::string profile = profile_needing(core_.store.snapshot(), image.digest()); !profile.empty())
    co_return endpoint::Failure(409, Code::kUnavailable, std::format("the profile {} needs this image", profile));
  if (core_.store.snapshot().item(tables::kOfferedImages, image.digest())) {
    co_return endpoint::Failure(409, Code::kUnavailable,
                                "network boot offers this image: `steppe netboot enable` another one, or `disable` it");
  }
  co_return co_await server::ItemBatch().erase(tables::kImages, image.digest()).commit(core_, *reply.mutable_meta());
}

io::Task<Outcome<>> ImageEndpoint::list(const schema::EmptyRequest& request, const Call& call,
                                        schema::ImageListReply& reply) {
  auto look = [&](const state::Snapshot& snapshot, std::vector<state::WatchKey>& keys) -> Outcome<uint64_t> {
    keys = {state::WatchKey::item(tables::kImages, "")};
    reply.clear_images();
    for (schema::Image& image : stored_images(snapshot)) *reply.add_images() = std::move(image);
    return snapshot.item_index(tables::kImages);
  };
  co_return co_await server::answer(core_, request.query(), call, reply.mutable_meta(), look);
}

io::Task<Outcome<>> ImageEndpoint::read_delta(schema::ImageReadRequest request, schema::ImageReadReply& reply) {
  std::set<std::string> published;
  for (const schema::Image& image : stored_images(core_.store.snapshot())) {
    for (const images::Store::File& file : files_of(image)) published.insert(file.digest);
  }
  const auto base =
      std::ranges::find_if(request.bases(), [&](const std::string& one) { return published.contains(one); });
  if (base == request.bases().end()) co_return Outcome<>();

  request.set_most(std::min(request.most(), kLargestPiece));
  auto work = [&] { return deltas_.read(*base, request); };
  STEPPE_CO_TRY(reply, co_await bulk::run(core_.loop, work));
  co_return Outcome<>();
}

io::Task<Outcome<>> ImageEndpoint::read_here(const schema::ImageReadRequest& request, schema::ImageReadReply& reply) {
  if (!request.bases().empty()) co_return co_await read_delta(request, reply);

  // A publisher asks this of each file and server. On a busy machine, bulk work would keep it waiting for minutes.
  if (request.most() == 0) {
    STEPPE_CO_TRY_VOID(co_await io::run_blocking(core_.loop, [&] { return store_.find(request.digest()); }));
    co_return Outcome<>();
  }

  auto work = [&] { return store_.read(request.digest(), request.offset(), std::min(request.most(), kLargestPiece)); };
  STEPPE_CO_TRY(*reply.mutable_data(), co_await bulk::run(core_.loop, work));
  co_return Outcome<>();
}

io::Task<Outcome<>> ImageEndpoint::read_elsewhere(schema::ImageReadRequest request, io::Deadline deadline,
                                                  schema::ImageReadReply& reply) {
  request.clear_node_id();
  request.clear_secret_id();
  const std::vector<std::shared_ptr<endpoint::Caller>> others = reach_.other_servers();
  for (const auto& other : others) {
    const endpoint::CallContext context{.home = &core_.loop,
                                        .deadline = io::Deadline::in(core_.loop, kPieceLimit, deadline.stop)};
    auto there = co_await other->call<Method::kImageCopy>(request, context);
    if (!there.ok()) continue;
    reply = std::move(**there);
    co_return Outcome<>();
  }
  co_return endpoint::Failure(404, Code::kNotFound, "no server that is reached has the image's file: publish it again");
}

// A node gets no other image than that of its lease: images may hold what is not for everybody who can be a node.
io::Task<Outcome<>> ImageEndpoint::fetch(const schema::ImageReadRequest& request, const Call& call,
                                         schema::ImageReadReply& reply) {
  {
    const state::Snapshot snapshot = core_.store.snapshot();
    STEPPE_CO_TRY(const state::NodeView node,
                  server::node_of_request(snapshot, request.node_id(), request.secret_id()));
    if (request.digest().empty() || !may_fetch(snapshot, node.id().text(), request.digest())) {
      co_return endpoint::Failure(
          409, Code::kUnavailable,
          "this node has no lease for that image, and runs no published image with that extension");
    }
  }
  const Outcome<> here = co_await read_here(request, reply);
  if (here.ok()) co_return here;
  const Outcome<> there = co_await read_elsewhere(request, call.deadline(), reply);
  if (there.ok() || request.bases().empty()) co_return there;

  core_.log.warn("no delta can be made, so the node fetches the whole file",
                 {{"digest", request.digest()}, {"error", here.error()}});
  co_return Outcome<>();
}

io::Task<Outcome<>> ImageEndpoint::copy(images::Store::File file, std::stop_token stop) {
  schema::ImageReadRequest request;
  request.set_digest(file.digest);
  request.set_most(kLargestPiece);
  schema::ImageReadReply piece;
  while (!stop.stop_requested()) {
    auto work = [&] { return store_.write(file.digest, request.offset(), file.size, as_bytes(piece.data())); };
    STEPPE_CO_TRY(const uint64_t have, co_await bulk::run(core_.loop, work));
    if (have == file.size) break;
    request.set_offset(have);
    STEPPE_CO_TRY_VOID(co_await read_elsewhere(request, {.stop = stop}, piece));
    if (piece.data().empty()) co_return Error(Code::kCorrupt, "another server's copy is too short");
  }
  co_return Outcome<>();
}

io::Task<bool> ImageEndpoint::look_at_files(std::stop_token stop) {
  auto list_files = [this] { return store_.list(); };
  const Result<std::vector<images::Store::File>> files = co_await io::run_blocking(core_.loop, list_files);
  if (!files.ok()) co_return false;
  std::vector<images::Store::File> published;
  for (const schema::Image& image : stored_images(core_.store.snapshot()))
    std::ranges::move(files_of(image), std::back_inserter(published));
  std::map<std::string, MonoTime> strays;
  std::vector<std::string> going;
  for (const images::Store::File& file : *files) {
    if (std::ranges::contains(published, file.digest, &images::Store::File::digest)) continue;
    const MonoTime grew = strays_.try_emplace(file.digest, core_.loop.now()).first->second;
    if (published_.contains(file.digest) || core_.loop.now() - grew >= kStrayKept) going.push_back(file.digest);
    else strays.emplace(file.digest, grew);
  }
  strays_ = std::move(strays);
  published_.clear();
  for (const images::Store::File& wanted : published) published_.insert(wanted.digest);
  auto remove_files = [&] {
    for (const std::string& digest : going) store_.remove(digest);
    deltas_.keep_only(published_);
    return true;
  };
  if (!files->empty()) (void)co_await io::run_blocking(core_.loop, remove_files);
  bool whole = true;
  for (const images::Store::File& wanted : published) {
    const auto is_it = [&](const images::Store::File& file) { return file.whole && file.digest == wanted.digest; };
    if (std::ranges::any_of(*files, is_it)) continue;
    const Outcome<> copied = co_await copy(wanted, stop);
    if (copied.ok()) continue;
    whole = false;
    core_.log.debug("this server has no copy of an image yet", {{"digest", wanted.digest}, {"error", copied.error()}});
  }
  co_return whole;
}

io::Task<void> ImageEndpoint::keep_copies(std::stop_token stop) {
  io::Event changed(core_.loop);
  while (!stop.stop_requested()) {
    changed.reset();
    const auto watch =
        core_.store.watches().wait({state::WatchKey::item(tables::kImages, "")}, [&](uint64_t) { changed.set(); });
    const bool settled = co_await look_at_files(stop);
    (void)co_await changed.wait(
        io::Deadline::in(core_.loop, settled && watch.ok() ? kStrayKept : kLookAtFilesAgain, stop));
  }
}

void ImageEndpoint::add_methods(endpoint::Dispatcher& dispatcher) {
  const server::LedMethods methods{dispatcher, core_, *this};
  methods.add<Method::kImagePublish>(&ImageEndpoint::publish);
  methods.add<Method::kImageRemove>(&ImageEndpoint::remove);
  methods.add<Method::kImageList>(&ImageEndpoint::list);
  dispatcher.add<Method::kImageUpload>(
      core_.loop, [this](const auto& request, const Call& call, auto& reply) { return upload(request, call, reply); });
  dispatcher.add<Method::kImageFetch>(
      core_.loop, [this](const auto& request, const Call& call, auto& reply) { return fetch(request, call, reply); });
  dispatcher.add<Method::kImageCopy>(
      core_.loop, [this](const auto& request, const Call&, auto& reply) { return read_here(request, reply); });
}

}  // namespace steppe::rollout
