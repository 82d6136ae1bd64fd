// ImagePuller's way through the servers' store: for pushed images, and for outside images that are named by digest.
#include <algorithm>
#include <format>

#include "agent/fetch/registry/pull_state.h"
#include "agent/lib/content_names/content_names.h"

namespace steppe::registry {
namespace {

using client::ClusterContent;

constexpr int kMaxNestedIndexes = 3;
// With a copy on the node, servers that do not answer at once are not waited for.
constexpr Duration kTagLookupWithCopy = std::chrono::seconds(5);

bool is_pushed_image(const Reference& name) { return name.host == content::kRegistryHost; }

ClusterContent::Wanted file_of(const std::string& space, const Reference& name, std::string digest, uint64_t size = 0) {
  return {.space = space, .repository = name.host + "/" + name.repository, .digest = std::move(digest), .size = size};
}

}  // namespace

// Asks the registry once for each pull, and only when the servers lack a file.
io::Task<Result<>> ImagePuller::reach_registry(Pull& pull, io::Deadline deadline) {
  const std::string key = std::format("registry\n{}\n{}", pull.request.space, pull.name.text());
  STEPPE_CO_TRY(const Turn turn, co_await take_turn(key, std::move(deadline)));
  if (!pull.endpoint.url.empty()) co_return Result<>();

  pull.resolves_only = true;
  const Result<Image> resolved = co_await from_registry(pull);
  pull.resolves_only = false;
  co_return resolved.ok() ? Result<>() : resolved.error();
}

io::Task<Result<>> ImagePuller::download_document(Pull& pull, std::string digest, const client::PartialDownload& into,
                                                  io::Deadline deadline) {
  STEPPE_CO_TRY_VOID(co_await reach_registry(pull, std::move(deadline)));
  const auto is_it = [&](const std::string& text) { return digest_of(text) == digest; };
  const auto found = std::ranges::find_if(pull.documents, is_it);
  if (found == pull.documents.end()) co_return Error(Code::kNotFound, "the registry has not sent " + digest);

  const auto write = [&, text = *found]() -> Result<> {
    STEPPE_TRY(client::PartialFile file, into.open(loop_));
    STEPPE_TRY_VOID(file.start_over(""));
    return file.append(as_bytes(text));
  };
  co_return co_await io::run_blocking(loop_, write);
}

io::Task<Result<>> ImagePuller::download_layer(Pull& pull, Layer layer, const client::PartialDownload& into,
                                               io::Deadline deadline) {
  STEPPE_CO_TRY_VOID(co_await reach_registry(pull, deadline));
  STEPPE_CO_TRY(ImageStore::Staging staging, co_await io::run_blocking(loop_, [&] { return store_.stage(); }));
  PullOrder order{.step = PullOrder::Step::kDownload, .endpoint = pull.endpoint, .layer = std::move(layer)};
  order.keeps_layer = true;

  const Result<PullAnswer> answer = co_await run_child(pull, std::move(order), staging, std::move(deadline), &into);
  co_await discard(std::move(staging));
  co_return answer.ok() ? Result<>() : answer.error();
}

io::Task<Result<std::string>> ImagePuller::cluster_document(Pull& pull, std::string digest, bool is_manifest) {
  ClusterContent::Wanted wanted = file_of(pull.request.space, pull.name, digest);
  wanted.is_manifest = is_manifest;
  ClusterContent::Download download;
  if (!is_pushed_image(pull.name))
    download = std::bind_front(&ImagePuller::download_document, this, std::ref(pull), digest);

  STEPPE_CO_TRY(const ClusterContent::File file,
                co_await content_->fetch(std::move(wanted), std::move(download), pull.deadline));
  co_return co_await io::run_blocking(loop_, [&] { return kernel::read_all(file.fd, digest, kMaxDocument); });
}

io::Task<Result<Image>> ImagePuller::resolve_in_cluster(Pull& pull, std::string digest) {
  const Platform platform = Platform::of_this_machine();
  std::string next = digest;
  for (int depth = 0; depth <= kMaxNestedIndexes; ++depth) {
    STEPPE_CO_TRY(const std::string text, co_await cluster_document(pull, next, true));
    STEPPE_CO_TRY(Manifest manifest, parse_manifest(text, platform));
    next = manifest.next;
    if (!next.empty()) continue;

    STEPPE_CO_TRY(const std::string configuration, co_await cluster_document(pull, manifest.config, false));
    STEPPE_CO_TRY(Image image, parse_configuration(configuration, std::move(manifest.layers), platform));
    image.digest = digest;
    co_return image;
  }
  co_return Error(Code::kInvalid, "the image's indexes are nested more than 3 deep");
}

io::Task<Result<PullAnswer>> ImagePuller::unpack_from_cluster(Pull& pull, Layer layer,
                                                              const ImageStore::Staging& staging,
                                                              io::Deadline deadline) {
  ClusterContent::Wanted wanted = file_of(pull.request.space, pull.name, layer.digest, layer.size);
  wanted.takes_decompressed = true;
  wanted.on_progress = pull.progress_of(layer.digest);
  ClusterContent::Download download;
  if (!is_pushed_image(pull.name))
    download = std::bind_front(&ImagePuller::download_layer, this, std::ref(pull), layer);

  STEPPE_CO_TRY(const ClusterContent::File file,
                co_await content_->fetch(std::move(wanted), std::move(download), deadline));
  co_return co_await unpack_file(pull, std::move(layer), file.fd, staging, std::move(deadline));
}

io::Task<Result<Image>> ImagePuller::from_cluster(Pull& pull) {
  if (content_ == nullptr) co_return Error(Code::kUnavailable, "this node has no servers");
  const std::string& space = pull.request.space;

  std::string digest = pull.name.digest;
  if (digest.empty()) {
    io::Deadline deadline = pull.deadline;
    if (pull.copy) deadline.at = std::min(deadline.at, loop_.now() + kTagLookupWithCopy);
    const Result<std::string> found =
        co_await content_->resolve_tag(file_of(space, pull.name, ""), pull.name.tag, std::move(deadline));
    if (!found.ok() && (!pull.copy || pull.request.registry_required)) co_return found.error();
    if (!found.ok()) pull.request.tell("The node's copy of the image is used: " + found.error().message());
    if (pull.copy && (!found.ok() || *found == pull.copy->image.digest)) co_return co_await complete(pull, *pull.copy);
    digest = *found;
  }

  pull.tell_of_download();
  STEPPE_CO_TRY(Image image, co_await resolve_in_cluster(pull, digest));
  Stored stored{.name = pull.name.text(), .scope = space, .image = std::move(image)};
  if (pull.request.keeps_tag) stored.name = std::format("{}/{}@{}", pull.name.host, pull.name.repository, digest);

  pull.through_cluster = true;
  Result<Image> whole = co_await complete(pull, std::move(stored));
  pull.through_cluster = false;
  if (!whole.ok() || pull.endpoint.url.empty()) co_return whole;

  // Other nodes will also need the layers that this one had already.
  for (const Layer& layer : whole->layers) {
    const auto download = std::bind_front(&ImagePuller::download_layer, this, std::ref(pull), layer);
    const Result<> kept =
        co_await content_->offer(file_of(space, pull.name, layer.digest, layer.size), download, pull.deadline);
    if (kept.ok()) continue;
    pull.request.tell("The cluster keeps no whole copy of the image: " + kept.error().message());
    break;
  }
  co_return whole;
}

io::Task<Result<>> ImagePuller::keep_in_cluster(const drivers::ContainerConfig& config, Keep keep,
                                                io::Deadline deadline) {
  if (content_ == nullptr) co_return Error(Code::kUnavailable, "this node has no servers");

  const Request request{.config = config, .space = keep.space, .tell = [](const std::string&) {}};
  Pull pull{.request = request, .deadline = std::move(deadline), .resolves_only = true};
  pull.architecture = keep.architecture;
  STEPPE_CO_TRY(pull.name, Reference::parse(config.image));
  STEPPE_CO_TRY(const Reference tagged, Reference::parse(config.image.substr(0, config.image.find('@'))));
  pull.pinned_tag = tagged.text();
  STEPPE_CO_TRY(const Image image, co_await from_any_endpoint(pull));

  for (const Layer& layer : image.layers) {
    if (layer.size > keep.max_bytes) co_return Error(Code::kExhausted, "kept-pulls has no room for the image");
    keep.max_bytes -= layer.size;
  }

  // The servers take a file only after the document that refers to it.
  for (const std::string& text : pull.documents) {
    const std::string digest = digest_of(text);
    ClusterContent::Wanted wanted = file_of(keep.space, pull.name, digest, text.size());
    wanted.is_manifest = digest != image.id;
    const auto download = std::bind_front(&ImagePuller::download_document, this, std::ref(pull), digest);
    STEPPE_CO_TRY_VOID(co_await content_->offer(std::move(wanted), download, pull.deadline));
  }
  for (const Layer& layer : image.layers) {
    const auto download = std::bind_front(&ImagePuller::download_layer, this, std::ref(pull), layer);
    STEPPE_CO_TRY_VOID(
        co_await content_->offer(file_of(keep.space, pull.name, layer.digest, layer.size), download, pull.deadline));
  }
  co_return Result<>();
}

}  // namespace steppe::registry
