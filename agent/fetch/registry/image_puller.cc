#include "agent/fetch/registry/image_puller.h"

#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <format>

#include "agent/fetch/registry/pull_child.h"
#include "agent/fetch/registry/pull_state.h"
#include "agent/lib/content_names/content_names.h"
#include "agent/lib/resolver/name_channel.h"
#include "init/base/text.h"
#include "init/io/posix_child.h"
#include "init/io/scope.h"
#include "init/sys/bulk/pacer.h"
#include "init/sys/bulk/priority.h"
#include "init/sys/kernel/file_access.h"
#include "init/sys/kernel/process.h"

namespace steppe::registry {
namespace {

using Step = PullOrder::Step;

constexpr size_t kParallelLayers = 4;
constexpr Duration kProgressPeriod = std::chrono::seconds(2);
constexpr Duration kNoticeLook = std::chrono::seconds(1);
constexpr size_t kLongestNotice = 1000;

bool passes_to_child(std::string_view entry) {
  const std::string name = lower(entry.substr(0, entry.find('=')));
  return name == "http_proxy" || name == "https_proxy" || name == "no_proxy" || name == "ssl_cert_file" ||
         name == "ssl_cert_dir";
}

uint64_t downloaded_by(const kernel::Fd& answer) {
  uint64_t count = 0;
  (void)kernel::read_at(answer, 0, std::as_writable_bytes(std::span(&count, 1)));
  return count;
}

}  // namespace

ImagePuller::ImagePuller(io::Loop& loop, ImageStore& store, Settings settings)
    : loop_(loop),
      store_(store),
      settings_(std::move(settings)),
      processes_(io::make_posix_processes(loop)),
      downloads_(loop, kParallelLayers),
      freed_(loop) {}

ImagePuller::~ImagePuller() = default;

io::Task<Result<ImagePuller::Turn>> ImagePuller::take_turn(std::string key, io::Deadline deadline) {
  while (!busy_.insert(key).second) STEPPE_CO_TRY_VOID(co_await freed_.wait(deadline));
  co_return Turn{std::shared_ptr<void>(this, [this, key](void*) {
    busy_.erase(key);
    freed_.pulse();
  })};
}

// Once for each pull, since a task keeps only its last few events.
io::Task<void> ImagePuller::report_wait(Pull& pull, const kernel::Fd& notice, std::stop_token stop) {
  for (;;) {
    const Result<> slept = co_await io::sleep_for(loop_, kNoticeLook, stop);
    if (!slept.ok() || pull.has_told_of_wait) co_return;

    std::string text(kLongestNotice, '\0');
    text.resize(kernel::read_at(notice, 0, std::as_writable_bytes(std::span(text))).value_or(0));
    if (text.empty()) continue;
    pull.has_told_of_wait = true;
    pull.request.tell(to_utf8(text.substr(0, text.find('\n'))));
  }
}

io::Task<Result<PullAnswer>> ImagePuller::run_child(Pull& pull, PullOrder order, const ImageStore::Staging& staging,
                                                    io::Deadline deadline, const client::PartialDownload* partial,
                                                    int archive) {
  order.image = pull.name.text();
  order.patience.idle = std::min(order.patience.idle, settings_.options.pull_idle_limit);
  if (order.step == Step::kUnpack || order.step == Step::kDownload)
    order.patience = {pull.has_other_place ? 2 : 8, settings_.options.pull_idle_limit};
  if (pull.has_other_place) order.patience.longest_wait = std::chrono::seconds(2);
  STEPPE_CO_TRY(const kernel::Fd sealed,
                kernel::sealed_memfd("pull-order", as_bytes(order.encode()), kernel::Executable::kNo));
  STEPPE_CO_TRY(const kernel::Fd answer, kernel::memory_file("pull-answer"));
  STEPPE_CO_TRY(const kernel::Fd notice, kernel::memory_file("pull-notice"));
  io::SpawnOptions options{.program = settings_.program, .arguments = {kPullCommand}};
  std::ranges::copy_if(settings_.environment, std::back_inserter(options.environment), passes_to_child);
  options.descriptors = {{sealed.get(), kOrderFd}, {staging.root.get(), kDirectoryFd}, {answer.get(), kAnswerFd}};
  options.descriptors.emplace_back(notice.get(), kNoticeFd);
  if (archive < 0) archive = pull.archive;
  if (archive >= 0) options.descriptors.emplace_back(archive, kArchiveFd);
  resolver::NameChannel names(loop_, catalog_);
  STEPPE_CO_TRY_VOID(names.offer_to(options));

  if (partial != nullptr) partial->offer_to(options);
  bulk::offer_to(options);
  STEPPE_CO_TRY(const auto child, processes_->spawn(options));
  if (order.step != Step::kResolve && order.step != Step::kLookUp) co_await bulk::lower_priority(loop_, child->pid());
  pull.running[&answer] = order.layer.digest;
  io::Scope watcher(loop_);
  watcher.spawn(report_wait(pull, notice, watcher.token()));
  const Result<io::ExitStatus> exit = co_await names.serve_and_wait(*child, std::move(deadline));
  watcher.request_stop();
  co_await watcher.join();
  pull.running.erase(&answer);
  if (!exit.ok()) {
    // It may be in a long write: waiting for that in the child's destructor would stall the loop.
    (void)child->signal(SIGKILL);
    (void)co_await child->wait({});
    co_return exit.error();
  }
  STEPPE_CO_TRY(const std::string text, kernel::read_all(answer, "the answer", Bytes::mib(24)));
  if (exit->ok() && text.size() > sizeof(uint64_t)) co_return decode_pull_answer(text.substr(sizeof(uint64_t)));
  co_return Error(Code::kIo, std::format("the process that pulls ended without an answer (exit code {}, signal {})",
                                         exit->code, exit->signal));
}

io::Task<void> ImagePuller::discard(ImageStore::Staging staging) {
  // What stays is removed by the next agent.
  (void)co_await io::run_blocking(loop_, [&] { return store_.discard(staging); });
}

// The child checks the layer's diff id, so a decompressed form is verified as the original is.
io::Task<Result<PullAnswer>> ImagePuller::unpack_file(Pull& pull, Layer layer, const kernel::Fd& file,
                                                      const ImageStore::Staging& staging, io::Deadline deadline) {
  STEPPE_CO_TRY(const kernel::FileInfo info, kernel::stat_fd(file, layer.digest));
  layer.size = info.size.count;
  PullOrder order{.step = Step::kUnpack, .layer = std::move(layer)};
  co_return co_await run_child(pull, std::move(order), staging, std::move(deadline), nullptr, file.get());
}

// An attempt that ends early leaves an empty `staging` for the next.
io::Task<Result<>> ImagePuller::unpack_arriving(Pull& pull, PullOrder order, const client::PartialDownload& partial,
                                                ImageStore::Staging& staging, std::optional<PullAnswer>& unpacked,
                                                io::Deadline deadline) {
  Result<PullAnswer> answer = co_await run_child(pull, std::move(order), staging, std::move(deadline), &partial);
  if (answer.ok()) {
    unpacked = *std::move(answer);
    co_return Result<>();
  }

  Result<ImageStore::Staging> empty = co_await io::run_blocking(loop_, [&] { return store_.stage(); });
  if (!empty.ok()) co_return empty.error();
  co_await discard(std::exchange(staging, *std::move(empty)));
  co_return answer.error();
}

// A namespace proves by its own download that it may have a private layer, so the scope is part of the key. It may also
// have what a neighbour has downloaded for it.
io::Task<Result<PullAnswer>> ImagePuller::unpack_from_endpoint(Pull& pull, Layer layer, std::string scope,
                                                               ImageStore::Staging& staging, io::Deadline deadline) {
  PullOrder order{.step = Step::kUnpack, .endpoint = pull.endpoint, .layer = layer};
  const auto claim = [&] { return client::PartialDownload::claim(store_.path(), scope + "\n" + layer.digest); };
  const Result<client::PartialDownload> partial = co_await io::run_blocking(loop_, claim);
  if (!partial.ok()) co_return co_await run_child(pull, std::move(order), staging, std::move(deadline));

  const client::SharedDownloads::Wanted wanted{.space = pull.request.space,
                                               .digest = layer.digest,
                                               .size = layer.size,
                                               .on_progress = pull.progress_of(layer.digest),
                                               .repository = pull.name.host + "/" + pull.name.repository};
  order.keeps_layer = shared_ != nullptr && !wanted.space.empty() && !order.endpoint.url.empty() &&
                      layer.size >= client::SharedDownloads::kSmallest.count;
  std::optional<PullAnswer> unpacked;
  const auto from_origin = [&](io::Deadline until) {
    return unpack_arriving(pull, order, *partial, staging, unpacked, std::move(until));
  };

  Result<> done;
  if (order.keeps_layer) done = co_await shared_->download(wanted, *partial, from_origin, deadline);
  else done = co_await from_origin(deadline);
  const Result<kernel::Fd> file = done.ok() ? partial->open_for_reading() : done.error();
  if (file.ok() && order.keeps_layer) co_await shared_->keep(wanted, *partial);
  co_await partial->finish(loop_, done);

  if (unpacked) co_return *std::move(unpacked);
  if (!file.ok()) co_return file.error();
  co_return co_await unpack_file(pull, std::move(layer), *file, staging, std::move(deadline));
}

io::Task<Result<>> ImagePuller::unpack_one(Pull& pull, Layer layer, std::string scope, io::Deadline deadline) {
  STEPPE_CO_TRY(const Turn turn, co_await take_turn(layer.diff_id, deadline));
  const bool there = co_await io::run_blocking(loop_, [&] { return store_.has_layer(layer.diff_id, scope); });
  if (there) co_return Result<>();
  STEPPE_CO_TRY(const io::Permits::Held place, co_await downloads_.take(deadline));
  STEPPE_CO_TRY(ImageStore::Staging staging, co_await io::run_blocking(loop_, [&] { return store_.stage(); }));
  Result<PullAnswer> answer;
  if (pull.through_cluster) answer = co_await unpack_from_cluster(pull, layer, staging, deadline);
  else answer = co_await unpack_from_endpoint(pull, layer, scope, staging, deadline);
  Result<> done = answer.ok() ? Result<>() : answer.error();

  if (answer.ok()) {
    for (const std::string& note : answer->unpacked.notes) {
      pull.request.tell(std::format("Layer {}: {}", layer.diff_id.substr(7, 12), note));
    }
    auto commit = [&]() -> Result<> {
      for (const LayerDevice& device : answer->unpacked.devices) STEPPE_TRY_VOID(make_device(staging.root, device));
      return store_.commit(staging, layer.diff_id, scope, answer->unpacked.opaque);
    };
    done = co_await bulk::run(loop_, commit);
  }
  co_await discard(std::move(staging));
  co_return done;
}

// The first failure stops the other layers, and is the one to report.
io::Task<void> ImagePuller::fetch_layer(Pull& pull, Layer layer, std::string scope, std::stop_source stop,
                                        Result<>& outcome) {
  io::Deadline deadline{pull.deadline.at, stop.get_token()};
  Result<> done = co_await unpack_one(pull, layer, std::move(scope), std::move(deadline));
  if (done.ok()) {
    pull.arriving[layer.digest] = layer.size;
  } else if (outcome.ok()) {
    outcome = std::move(done).wrap("layer " + layer.diff_id.substr(7, 12));
    stop.request_stop();
  }
}

io::Task<void> ImagePuller::report_progress(Pull& pull, std::stop_token stop) {
  for (uint64_t shown = 0; pull.request.on_progress;) {
    const Result<> slept = co_await io::sleep_for(loop_, kProgressPeriod, stop);
    if (!slept.ok() && shown == 0) co_return;

    // The last report stays among the task's events, so one follows the end.
    for (const auto& [answer, digest] : pull.running) pull.progress_of(digest)({downloaded_by(*answer)});
    uint64_t bytes = 0;
    for (const auto& [digest, arrived] : pull.arriving) bytes += arrived;
    if (std::exchange(shown, bytes) != bytes) pull.request.on_progress({std::min(bytes, pull.bytes), pull.bytes});
    if (!slept.ok()) co_return;
  }
}

io::Task<Result<Image>> ImagePuller::complete(Pull& pull, Stored stored) {
  if (!pull.pinned_tag.empty()) stored.tag = pull.pinned_tag;
  auto use = [&] { return store_.use(stored, pull.request.alloc_id, pull.request.task); };
  STEPPE_CO_TRY(const std::vector<Layer> missing, co_await io::run_blocking(loop_, use));
  pull.bytes = 0;
  pull.arriving.clear();
  Result<> outcome;
  if (!missing.empty()) {
    std::stop_source stop;
    const std::stop_callback forward(pull.deadline.stop, [&stop] { stop.request_stop(); });
    io::Scope layers(loop_), progress(loop_);
    for (const Layer& layer : missing) {
      pull.bytes += layer.size;
      layers.spawn(fetch_layer(pull, layer, stored.scope, stop, outcome));
    }
    progress.spawn(report_progress(pull, progress.token()));
    co_await layers.join();
    progress.request_stop();
    co_await progress.join();
  }
  STEPPE_CO_TRY_VOID(outcome);
  auto keep = [&] {
    // The namespace's own older image would hide this one.
    if (stored.scope.empty() && pull.copy && !pull.copy->scope.empty()) store_.forget(stored.name, pull.copy->scope);
    return store_.keep(stored);
  };
  if (!pull.copy || pull.copy->scope != stored.scope || pull.copy->image != stored.image) {
    STEPPE_CO_TRY_VOID(co_await io::run_blocking(loop_, keep));
    if (shared_ != nullptr) shared_->look_again();
  }
  co_return std::move(stored.image);
}

io::Task<Result<Image>> ImagePuller::from_archive(Pull& pull, PullOrder order, Stored stored) {
  STEPPE_CO_TRY(ImageStore::Staging staging, co_await io::run_blocking(loop_, [&] { return store_.stage(); }));
  Result<PullAnswer> answer = co_await run_child(pull, std::move(order), staging, pull.deadline);
  Result<Image> image = answer.ok() ? Result<Image>() : answer.error();
  if (answer.ok()) {
    const auto copy = kernel::Beneath(std::move(staging.root), "the image").open_file(kSavedImageFile);
    if (copy.ok()) pull.archive = copy->get();
    stored.image = answer->image.id.empty() && pull.copy ? pull.copy->image : std::move(answer->image);
    if (stored.from_docker && copy.ok()) pull.request.tell("Importing image from the Docker daemon");
    image = co_await complete(pull, std::move(stored));
    pull.archive = -1;
  }
  co_await discard(std::move(staging));
  co_return image;
}

// A copy under another name may lose that one, so a digest gets a record of its own.
io::Task<void> ImagePuller::find_copy(Pull& pull) {
  const Request& request = pull.request;
  const std::string name = pull.name.text();
  co_await io::run_blocking(loop_, [&] {
    pull.copy = store_.find(name, request.space);
    if (pull.copy && !pull.name.digest.empty() && pull.copy->name != name) {
      pull.copy->name = name;
      pull.copy->tag = pull.pinned_tag;
      (void)store_.keep(*pull.copy);
    }

    const Result<Stored> ran = store_.image_of(request.alloc_id, request.task);
    const auto is_there = [&](const Layer& layer) { return store_.has_layer(layer.diff_id, ran->scope); };
    if (ran.ok() && ran->shown_name() == name && std::ranges::all_of(ran->image.layers, is_there)) pull.last_run = *ran;
    return true;
  });
}

io::Task<Result<Image>> ImagePuller::obtain(Pull& pull) {
  const Request& request = pull.request;
  const std::string name = pull.name.text(), key = request.space + "\n" + name;
  const bool is_pushed = pull.name.host == content::kRegistryHost;
  const bool force_pull = request.config.force_pull && request.pinned_digest.empty();
  const bool ask_again = is_pushed ? pull.name.digest.empty() : force_pull || pull.name.tag == "latest";
  co_await find_copy(pull);
  if (pull.copy && !ask_again && !request.archive && !pull.copy->from_docker)
    co_return co_await complete(pull, *pull.copy);
  const MonoTime asked = loop_.now();
  STEPPE_CO_TRY(const Turn turn, co_await take_turn(key, pull.deadline));
  co_await find_copy(pull);
  if (request.archive) {
    pull.archive = request.archive.get();
    co_return co_await from_archive(pull, {.step = Step::kReadArchive}, {.name = name, .scope = request.space});
  }
  if (is_pushed) co_return co_await from_cluster(pull);
  // Another task has just done it.
  if (pull.copy && !request.registry_required && resolved_.contains(key) && resolved_[key] > asked)
    co_return co_await complete(pull, *pull.copy);
  const std::string& socket = settings_.options.docker_socket;
  if (!socket.empty() && ::access(socket.c_str(), F_OK) == 0 && !force_pull) {
    PullOrder order{.step = Step::kAskDocker, .endpoint = {.url = socket}, .local_builds_only = ask_again};
    if (pull.copy && pull.copy->from_docker) order.known_id = pull.copy->image.id;
    Result<Image> image = co_await from_archive(pull, std::move(order), {.name = name, .from_docker = true});
    if (image.ok() || image.error().code() != Code::kNotFound) co_return image;
  }
  if (pull.copy && !ask_again) co_return co_await complete(pull, *pull.copy);
  if (content_ != nullptr && !pull.name.digest.empty() && !pull.copy && !ask_again) {
    Result<Image> kept = co_await from_cluster(pull);
    if (kept.ok() || pull.deadline.stop.stop_requested()) co_return kept;

    // A mirror may have the manifest and lack a layer.
    if (kept.error().code() != client::ClusterContent::kNotThroughCluster && !pull.endpoint.mirror) co_return kept;
  }
  STEPPE_CO_TRY(Image image, co_await from_registry(pull));
  if (resolved_.size() > 1000) resolved_.clear();
  if (!request.keeps_tag) resolved_[key] = loop_.now();
  co_return image;
}

io::Task<Result<Image>> ImagePuller::pull(const Request& request, std::stop_token stop) {
  const Duration limit =
      request.config.pull_timeout.count() > 0 ? request.config.pull_timeout : settings_.options.pull_timeout;
  Pull pull{.request = request, .deadline = io::Deadline::in(loop_, limit, std::move(stop))};
  STEPPE_CO_TRY(pull.name, Reference::parse(request.config.image));
  if (!request.pinned_digest.empty()) {
    pull.pinned_tag = pull.name.text();
    STEPPE_CO_TRY(pull.name, Reference::parse(pull.pinned_tag + "@" + request.pinned_digest));
  }

  Result<Image> image = co_await obtain(pull);
  if (!image.ok() && image.error().code() == Code::kTimeout) {
    image = Error(Code::kTimeout,
                  std::format("it took longer than image_pull_timeout, {}; the next attempt goes on from there",
                              format_duration(limit)));
  }
  co_return std::move(image).wrap(std::format("Failed to pull `{}`", request.config.image));
}

}  // namespace steppe::registry
