#include "agent/fetch/registry/pull_child.h"

#include <fcntl.h>
#include <linux/capability.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <csignal>
#include <format>
#include <thread>

#include "agent/fetch/digest_gone.h"
#include "agent/fetch/https_files.h"
#include "agent/fetch/registry/pull_order.h"
#include "agent/fetch/registry/saved_image.h"
#include "agent/fetch/resolving_connector.h"
#include "agent/schema/codec.h"
#include "agent/schema/registry.pb.h"
#include "init/base/text.h"
#include "init/io/epoll_loop.h"
#include "init/io/posix_net.h"
#include "init/io/scope.h"
#include "init/sys/bulk/pacer.h"
#include "init/sys/kernel/capabilities.h"
#include "init/sys/kernel/descriptor_io.h"
#include "init/sys/kernel/file_access.h"
#include "init/sys/kernel/self_confine.h"

namespace steppe::registry {
namespace {

using kernel::Fd;
using Step = PullOrder::Step;

class SocketConnector final : public client::Connector {
 public:
  SocketConnector(io::Network& network, std::string path) : network_(network), path_(std::move(path)) {}
  io::Task<Result<std::unique_ptr<io::Stream>>> connect(Url, bool, io::Deadline deadline) override {
    return network_.connect({.unix_path = path_}, std::move(deadline));
  }

 private:
  io::Network& network_;
  std::string path_;
};

Result<> confine(const PullOrder& order) {
  kernel::Confinement wanted;
  wanted.readable = client::files_for_https();
  if (order.step == Step::kAskDocker) wanted.readable = {order.endpoint.url};
  std::erase(wanted.readable, "");
  wanted.writable = {kDirectoryFd};
  // Landlock does not govern chown and chmod.
  wanted.strongest = kernel::FileGuard::kOwnRoot;
  if (order.step == Step::kUnpack) {
    for (const int number : {CAP_CHOWN, CAP_DAC_OVERRIDE, CAP_FOWNER, CAP_FSETID, CAP_SETFCAP}) {
      wanted.capabilities |= kernel::capability_bit(number);
    }
  }
  STEPPE_TRY(const kernel::Confined confined, kernel::confine_self(wanted));
  if (confined.files == kernel::FileGuard::kOwnRoot) return {};
  return {Code::kUnsupported,
          "the process that pulls images cannot be confined: it needs CAP_SYS_ADMIN and Linux 5.12"};
}

Result<PullAnswer> unpack(const PullOrder& order, archive::ByteSource& from, const Fd& directory) {
  PullAnswer out;
  STEPPE_TRY(out.unpacked, unpack_layer(from, directory));
  if (out.unpacked.diff_id != order.layer.diff_id) {
    return {Code::kCorrupt, std::format("its digest is wrong: the content is {}, and the image's configuration says {}",
                                        out.unpacked.diff_id, order.layer.diff_id)};
  }
  return out;
}

// This thread downloads and digests; a second one decompresses and unpacks what comes through a pipe.
io::Task<Result<PullAnswer>> download_layer(const Clock& clock, RegistryClient& registry, const PullOrder& order,
                                            const Fd& directory) {
  STEPPE_CO_TRY(kernel::Pipe pipe, kernel::make_pipe());
  (void)::fcntl(pipe.write.get(), F_SETPIPE_SZ, 1 << 20);
  Result<PullAnswer> unpacked;
  std::thread unpacker([&] {
    FileSource source(pipe.read);
    unpacked = unpack(order, source, directory);
    pipe.read.reset();
  });
  uint64_t progress = 0;
  bool refused = false;
  auto take = [&](ByteView bytes) {
    progress += bytes.size();
    [[maybe_unused]] const ssize_t told = ::pwrite(kAnswerFd, &progress, sizeof progress, 0);
    Result<> passed = kernel::write_all(pipe.write, "the layer", bytes);
    refused = !passed.ok();
    return passed;
  };
  Result<client::PartialFile> kept = client::PartialFile::inherited(clock);
  const auto keeps = order.keeps_layer ? RegistryClient::Keeps::kAll : RegistryClient::Keeps::kWhileSlow;
  const Result<> downloaded = co_await registry.read_blob(order.layer, take, kept.ok() ? &*kept : nullptr, keeps);
  pipe.write.reset();
  unpacker.join();
  if (!downloaded.ok() && (!refused || unpacked.ok())) co_return downloaded.error();
  co_return unpacked;
}

Result<Fd> make_saved_image_file(const Fd& directory) {
  STEPPE_TRY(Fd again, directory.duplicate());
  return kernel::Beneath(std::move(again), "images").open(kSavedImageFile, O_RDWR | O_CREAT | O_EXCL, 0600);
}

Result<> check_room(const Fd& file) {
  STEPPE_TRY(const kernel::FileSystemUsage disk, kernel::file_system_usage(file));
  if (disk.available < std::min(LayerLimits().keep_free.count, disk.total / 10))
    return {Code::kExhausted, "the disk is full"};
  return {};
}

Result<> write_leaving_room(const Fd& file, ByteView bytes) {
  STEPPE_TRY_VOID(check_room(file));
  return bulk::write(file, "the image", bytes);
}

io::Task<Result<PullAnswer>> download_blob(const Clock& clock, RegistryClient& registry, const PullOrder& order) {
  STEPPE_CO_TRY(client::PartialFile file, client::PartialFile::inherited(clock));
  uint64_t progress = 0;
  auto take = [&](ByteView bytes) {
    progress += bytes.size();
    [[maybe_unused]] const ssize_t told = ::pwrite(kAnswerFd, &progress, sizeof progress, 0);
    return check_room(file.data());
  };

  STEPPE_CO_TRY_VOID(co_await registry.read_blob(order.layer, take, &file, RegistryClient::Keeps::kAll));
  co_return PullAnswer();
}

// Layers are read at their places, so a compressed archive is written out first.
Result<PullAnswer> read_archive(const Reference& wanted, const Fd& directory) {
  Fd archive(kArchiveFd);
  std::string buffer(256 << 10, '\0');
  const ByteSpan bytes = std::as_writable_bytes(std::span(buffer));
  STEPPE_TRY_VOID(kernel::read_at(archive, 0, bytes.first(8)));
  if (archive::detect_compression(buffer) != archive::Compression::kNone) {
    FileSource raw(archive, 0, UINT64_MAX);
    STEPPE_TRY(const auto plain, decompress_by_content(raw));
    STEPPE_TRY(Fd copy, make_saved_image_file(directory));
    for (size_t n = 1; n > 0;) {
      STEPPE_TRY(n, plain->read(bytes));
      STEPPE_TRY_VOID(write_leaving_room(copy, bytes.first(n)));
    }
    archive = std::move(copy);
  }
  STEPPE_TRY(Image image, read_saved_image(archive, wanted));
  return PullAnswer{std::move(image)};
}

io::Task<Result<PullAnswer>> ask_docker(io::Loop& loop, io::Network& network, const PullOrder& order,
                                        const Fd& directory) {
  SocketConnector connector(network, order.endpoint.url);
  client::HttpGetRequest request{.max_body = kMaxDocument, .max_redirects = 0};
  request.idle = {&loop, std::chrono::seconds(10)};
  STEPPE_CO_TRY(request.url, Url::parse(std::format("http://docker/images/{}/json", order.image)));
  std::string text;
  auto gather = [&text](ByteView bytes) {
    text += as_text(bytes);
    return Result<>();
  };
  const auto inspected = co_await client::http_get(connector, request, gather, {});
  schema::DockerImage about;
  if (inspected.ok()) STEPPE_CO_TRY_VOID(schema::read_json(text, &about).wrap("Docker's answer"));
  const std::string& id = about.id();
  if (!is_digest(id) || (order.local_builds_only && !about.repo_digests().empty())) {
    co_return Error(Code::kNotFound, "Docker has no such image");
  }
  if (id == order.known_id || order.inspects_only) co_return PullAnswer();
  STEPPE_CO_TRY(const Fd copy, make_saved_image_file(directory));
  request.url.target = std::format("/images/{}/get", id);
  request.max_body = Bytes::gib(1024);
  request.idle.limit = order.patience.idle;
  auto store = [&copy](ByteView bytes) { return write_leaving_room(copy, bytes); };
  STEPPE_CO_TRY_VOID(co_await client::http_get(connector, request, store, {}));
  STEPPE_CO_TRY(Image image, read_saved_image(copy, {}));
  image.id = id;
  co_return PullAnswer{std::move(image)};
}

// A registry may keep a manifest only under its tag. The tag then serves as long as it has not moved.
io::Task<Result<Image>> resolve_reference(RegistryClient& registry, std::string reference, const PullOrder& order) {
  const Platform platform = Platform::of(order.architecture);
  Result<Image> image = co_await registry.resolve(reference, platform);
  if (image.ok() || order.pinned_tag.empty() || !registry.was_not_found()) co_return image;

  Result<Image> tagged = co_await registry.resolve(order.pinned_tag, platform);
  if (!tagged.ok()) co_return image;
  if (tagged->digest == reference) co_return tagged;
  co_return Error(kDigestGone, "the pinned digest is gone, and `job redeploy` takes what the tag names now: " +
                                   image.error().message());
}

void tell_of_wait(const std::string& sentence) {
  const std::string line = sentence + "\n";
  [[maybe_unused]] const ssize_t told = ::pwrite(kNoticeFd, line.data(), line.size(), 0);
}

io::Task<Result<PullAnswer>> carry_out(io::Loop& loop, PullOrder order, const Fd& directory) {
  STEPPE_CO_TRY(const Reference wanted, Reference::parse(order.image));
  if (order.step == Step::kReadArchive) co_return read_archive(wanted, directory);
  if (order.endpoint.url.empty()) {
    const Fd archive(kArchiveFd);
    FileSource source(archive, order.layer.offset, order.layer.size);
    co_return unpack(order, source, directory);
  }
  const auto network = io::make_posix_network(loop);
  if (order.step == Step::kAskDocker) co_return co_await ask_docker(loop, *network, order, directory);

  client::ResolvingConnector connector(loop, *network, client::proxies_of_environment());
  connector.trust(order.endpoint.authority);
  connector.identify(order.endpoint.certificate, order.endpoint.key);
  RegistryClient registry(loop, connector, order.endpoint, order.patience);
  registry.on_long_wait(tell_of_wait);
  if (order.step == Step::kUnpack) co_return co_await download_layer(loop, registry, order, directory);
  if (order.step == Step::kDownload) co_return co_await download_blob(loop, registry, order);

  const std::string& reference = wanted.digest.empty() ? wanted.tag : wanted.digest;
  if (order.step == Step::kLookUp) {
    STEPPE_CO_TRY(std::string digest, co_await registry.look_up(reference));
    co_return PullAnswer{.digest = std::move(digest)};
  }
  if (!order.known_id.empty()) {
    STEPPE_CO_TRY(const std::string digest, co_await registry.announced_digest(reference));
    if (digest == order.known_id)
      co_return PullAnswer{{}, order.endpoint.authorization, order.endpoint.credentials_sent};
  }

  STEPPE_CO_TRY(Image image, co_await resolve_reference(registry, reference, order));
  co_return PullAnswer{.image = std::move(image),
                       .authorization = order.endpoint.authorization,
                       .credentials_sent = order.endpoint.credentials_sent,
                       .documents = registry.documents()};
}

io::Task<void> keep_answer(io::Task<Result<PullAnswer>> work, Result<PullAnswer>& into) {
  into = co_await std::move(work);
}

Result<PullAnswer> pull() {
  ::signal(SIGPIPE, SIG_IGN);
  ::umask(0);
  bulk::follow_parent();
  // The next agent clears away what this one was unpacking, so nobody may still write there.
  (void)::prctl(PR_SET_PDEATHSIG, SIGKILL);
  STEPPE_TRY(const std::string text, kernel::read_all(Fd(kOrderFd), "order", Bytes::mib(4)));
  STEPPE_TRY(PullOrder order, PullOrder::decode(text));
  STEPPE_TRY_VOID(confine(order));
  const Fd directory(kDirectoryFd);
  STEPPE_TRY(const auto loop, io::EpollLoop::create(1));
  Result<PullAnswer> answer;
  io::start_root(*loop, keep_answer(carry_out(*loop, std::move(order), directory), answer), [&] { loop->stop(); });
  loop->run();
  return answer;
}

}  // namespace

int run_pull_command() {
  const std::string text = encode_pull_answer(pull());
  return ::pwrite(kAnswerFd, text.data(), text.size(), sizeof(uint64_t)) == static_cast<ssize_t>(text.size()) ? 0 : 1;
}

}  // namespace steppe::registry
