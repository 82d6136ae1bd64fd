#include "agent/fetch/artifact_fetch.h"

#include <format>

#include "agent/fetch/cache/artifact_view.h"
#include "agent/fetch/cache/tree_copy.h"
#include "agent/fetch/shared_downloads.h"
#include "agent/lib/sigv4/signer.h"
#include "init/sys/bulk/priority.h"
#include "init/sys/kernel/tree_edit.h"

namespace steppe::client {
namespace {

using Step = ArtifactOrder::Step;

// As the `encoding` of an upload's note: a delta has given the archive without its compression.
constexpr const char* kDecompressedUpload = "decompressed";
constexpr int kMaxEvictionRounds = 3;

bool is_compressed_tar(const ArtifactPlan& plan) {
  return plan.archive == ArchiveKind::kTar && plan.compression != archive::Compression::kNone;
}

// A weak checksum can be forged, so it finds only what has come from the same address.
std::string key_of_artifact(const ArtifactPlan& plan, const ArtifactFetcher::Request& request) {
  const std::string space = request.space + '\0';
  if (!plan.content.empty())
    return sigv4::sha256_hex(space +
                             std::format("upload {} {} {}", plan.content, plan.checksum, is_compressed_tar(plan)));
  if (plan.has_strong_checksum() && !plan.git) return sigv4::sha256_hex(space + plan.checksum);

  const ArtifactFetcher::Request source{
      .source = request.source, .options = request.options, .headers = request.headers, .insecure = request.insecure};
  return sigv4::sha256_hex(space + ArtifactOrder{source}.encode());
}

Result<> outcome_of(const Result<ArtifactFetcher::Notes>& notes) { return notes.ok() ? Result<>() : notes.error(); }

}  // namespace

ArtifactFetch::ArtifactFetch(Parts parts, ArtifactFetcher::Request request, ArtifactPlan plan, io::Deadline deadline)
    : parts_(parts),
      request_(std::move(request)),
      plan_(std::move(plan)),
      deadline_(std::move(deadline)),
      key_(key_of_artifact(plan_, request_)) {}

DownloadProgress ArtifactFetch::progress() const {
  if (!partial_) return heard_;
  return {.arrived = partial_->arrived().count, .total = std::max(heard_.total, report_.total())};
}

// A checksum of the job's is that of the compressed archive.
bool ArtifactFetch::takes_decompressed() const { return is_compressed_tar(plan_) && plan_.checksum.empty(); }

// Is empty if neighbours cannot ask for the file.
std::string ArtifactFetch::digest() const {
  if (!plan_.content.empty()) return note_.encoding == kDecompressedUpload ? "" : plan_.content;
  return plan_.checksum_type == "sha256" && !plan_.git ? "sha256:" + plan_.checksum : "";
}

// The file of an entry without a checksum may be replaced.
std::string ArtifactFetch::tree_form() const {
  return std::format("{}-{}-{:d}-{:.16}", std::to_underlying(plan_.archive), std::to_underlying(plan_.compression),
                     plan_.one_file, is_pinned() ? "" : note_.sha256);
}

std::string ArtifactFetch::fault_name() const {
  return sigv4::sha256_hex(std::format("{}.{}.{}", key_, request_.instance, request_.job_version) +
                           ArtifactOrder{request_}.encode());
}

KeptArtifact::User ArtifactFetch::user() const {
  return {request_.instance, request_.job_version, sigv4::sha256_hex(request_.task + '\0' + request_.destination)};
}

// What a view may show takes nothing of the group's ephemeral_disk. That still stops a decompression bomb.
ArtifactOrder ArtifactFetch::order_for(Step step) const {
  ArtifactOrder order = parts_.processes.order_for(request_, plan_);
  order.step = step;
  if (request_.view.empty() || step == Step::kWhole) return order;

  order.max_download = parts_.settings.max_download;
  const Bytes usual{file_ && step == Step::kUnpack ? file_->size * kUsualExpansion : 0};
  order.limits.bytes = std::min(parts_.settings.limits.bytes, std::max(order.limits.bytes, usual));
  return order;
}

// ---- Parts of both ways ----

io::Task<Result<ClusterContent::File>> ArtifactFetch::fetch_upload() {
  ClusterContent::Wanted wanted{.space = request_.space,
                                .digest = plan_.content,
                                .takes_decompressed = takes_decompressed(),
                                .on_progress = [this](DownloadProgress progress) { heard_ = progress; }};
  Result<ClusterContent::File> file = co_await parts_.settings.content->fetch(std::move(wanted), {}, deadline_);
  co_return std::move(file).wrap("artifact " + plan_.file_name);
}

// Without it the download only cannot be resumed or shared.
io::Task<void> ArtifactFetch::claim_partial() {
  const std::string what = digest().empty() ? ArtifactOrder{request_}.encode() : digest();
  const auto claim = [&] { return PartialDownload::claim(parts_.settings.alloc_dir, request_.space + '\0' + what); };
  Result<PartialDownload> partial = co_await io::run_blocking(parts_.loop, claim);
  if (partial.ok()) partial_.emplace(*std::move(partial));
}

io::Task<void> ArtifactFetch::release_partial(Result<> outcome) {
  if (!partial_) co_return;
  heard_ = progress();
  co_await partial_->finish(parts_.loop, std::move(outcome));
  partial_.reset();
}

io::Task<Result<ArtifactFetch::Notes>> ArtifactFetch::run_directly(const kernel::Beneath& task_dir) {
  ArtifactOrder order = order_for(Step::kWhole);
  ArtifactProcesses::Files files{.directory = &task_dir, .report = &report_};

  ClusterContent::File upload;
  if (!plan_.content.empty()) {
    STEPPE_CO_TRY(upload, co_await fetch_upload());
    if (upload.decompressed) order.request.options["archive"] = "tar";
    files.input = &upload.fd;
  } else if (!plan_.git && !parts_.settings.alloc_dir.empty() && may_stay_on_disk(request_)) {
    co_await claim_partial();
    if (partial_) files.partial = &*partial_;
  }

  Result<Notes> notes = co_await parts_.processes.run(std::move(order), files, deadline_);
  co_await release_partial(outcome_of(notes));
  co_return notes;
}

// ---- Room ----

// Finished allocations keep their views for as long as nobody needs the room.
io::Task<bool> ArtifactFetch::make_room(std::optional<uint64_t> bytes) {
  for (bool has_grown = false;;) {
    const ArtifactFetcher::Instances instances = parts_.users.instances();
    const Result<ArtifactCache::Room> room =
        co_await bulk::run(parts_.loop, [&] { return parts_.cache.make_room(instances, bytes); });
    if (!room.ok()) co_return has_grown;

    has_grown = has_grown || room->has_grown;
    if (room->is_enough || (!bytes && room->has_grown) || bytes > room->disk_size) co_return has_grown;
    if (!parts_.users.release_views || deadline_.stop.stop_requested()) co_return has_grown;

    const bool is_released = co_await parts_.users.release_views();
    if (!is_released) co_return has_grown;
    has_grown = true;
  }
}

io::Task<Result<>> ArtifactFetch::with_room(Work work) {
  for (int round = 0;; ++round) {
    report_.forget();
    const Result<> done = co_await work();
    if (done.ok() || round == kMaxEvictionRounds) co_return done;

    // The store of uploads refuses a file before the disk is full.
    const bool is_refused_upload =
        !plan_.content.empty() && !file_ && !tree_ && done.error().code() == Code::kExhausted;
    if (done.error().sys_errno() != ENOSPC && !is_refused_upload) co_return done;

    std::optional<uint64_t> bytes;
    if (const DownloadProgress now = progress(); partial_ && now.total > now.arrived) bytes = now.total - now.arrived;

    // The source has changed, so the entry's old content goes first.
    const bool is_outdated = partial_ && has_content();
    (void)co_await bulk::run(parts_.loop, [&] {
      if (is_outdated && kept_->drop_content().ok()) look();
      return kept_->drop_scratch();
    });
    const bool has_grown = co_await make_room(bytes);
    const bool had_spare = std::exchange(spare_, {}).count != 0;
    if (!has_grown && !is_outdated && !had_spare) co_return done;
  }
}

// ---- The steps ----

void ArtifactFetch::look() {
  const Result<ArtifactNote> note = ArtifactNote::decode(kept_->note());
  note_ = note.value_or(ArtifactNote());
  file_ = kept_->find_file();
  tree_ = needs_tree() ? kept_->find_tree(tree_form()) : std::nullopt;
}

Result<> ArtifactFetch::keep(const kernel::Fd& file, const ArtifactNote& note) {
  STEPPE_TRY_VOID(kept_->keep_file(file, note.encode(), deadline_.stop));
  look();
  return has_content() ? Result<>() : Error(Code::kIo, "the artifact was changed as soon as it was kept");
}

io::Task<Result<ArtifactFetch::Notes>> ArtifactFetch::run_step(ArtifactOrder order, const kernel::Fd* input,
                                                               io::Deadline deadline) {
  const bool makes_tree = order.step == Step::kUnpack || order.step == Step::kWhole;
  const auto prepare = [&]() -> Result<kernel::Beneath> {
    STEPPE_TRY(kernel::Beneath scratch, kept_->empty_scratch());
    if (!makes_tree) return scratch;
    STEPPE_TRY_VOID(scratch.make_directories(KeptArtifact::kTreeFiles, 0755));
    return scratch.sub(order.step == Step::kUnpack ? KeptArtifact::kTreeFiles : ".");
  };
  STEPPE_CO_TRY(scratch_, co_await bulk::run(parts_.loop, prepare));

  const ArtifactProcesses::Files files{
      .directory = &*scratch_, .report = &report_, .input = input, .partial = partial_ ? &*partial_ : nullptr};
  co_return co_await parts_.processes.run(std::move(order), files, std::move(deadline));
}

// The previous release has synced nothing, and has kept a file as it was encoded.
io::Task<Result<>> ArtifactFetch::check() {
  ArtifactOrder order = order_for(Step::kCheck);
  order.kept_note = note_.encode();
  STEPPE_CO_TRY_VOID(co_await run_step(std::move(order), &file_->fd, deadline_));

  co_return co_await bulk::run(parts_.loop, [&, decoded = report_.note()]() -> Result<> {
    STEPPE_TRY(const kernel::Fd file, decoded ? scratch_->open_file(kMadeFile) : file_->fd.duplicate());
    return keep(file, decoded.value_or(note_));
  });
}

io::Task<Result<>> ArtifactFetch::obtain_upload() {
  STEPPE_CO_TRY(const ClusterContent::File upload, co_await fetch_upload());
  if (!plan_.checksum.empty()) STEPPE_CO_TRY_VOID(co_await run_step(order_for(Step::kCheck), &upload.fd, deadline_));

  const ArtifactNote note{.encoding = upload.decompressed ? kDecompressedUpload : "", .is_kept = true};
  co_return co_await bulk::run(parts_.loop, [&] { return keep(upload.fd, note); });
}

io::Task<Result<>> ArtifactFetch::download_from_origin(io::Deadline deadline) {
  ArtifactOrder order = order_for(Step::kDownload);
  if (has_content() && !note_.etag.empty()) order.kept_note = note_.encode();
  order.fault_note = fault_note_;
  order.spare = spare_;

  const Result<Notes> done = co_await run_step(std::move(order), nullptr, std::move(deadline));
  co_return outcome_of(done);
}

io::Task<Result<>> ArtifactFetch::download_once() {
  if (parts_.settings.shared == nullptr || !partial_ || digest().empty())
    co_return co_await download_from_origin(deadline_);

  SharedDownloads::Wanted wanted{.space = request_.space,
                                 .digest = digest(),
                                 .max_size = order_for(Step::kDownload).max_download,
                                 .on_progress = [this](DownloadProgress progress) { heard_ = progress; },
                                 .size_at_origin = [this] { return report_.total(); }};
  co_return co_await parts_.settings.shared->download(
      std::move(wanted), *partial_, std::bind_front(&ArtifactFetch::download_from_origin, this), deadline_);
}

io::Task<Result<>> ArtifactFetch::download() {
  co_await claim_partial();
  Result<> done = co_await with_room(std::bind_front(&ArtifactFetch::download_once, this));
  spare_ = {};

  const auto keep_download = [&, reported = report_.note()]() -> Result<> {
    if (!done.ok()) {
      if (reported && reported->fault) (void)kept_->keep_fault(fault_name(), reported->encode());
      return done;
    }
    if (!reported && has_content()) return {};

    // A neighbour's file comes without a note.
    const ArtifactNote note = reported && reported->is_kept ? *reported : ArtifactNote{.is_kept = true};
    if (!is_pinned()) STEPPE_TRY_VOID(kept_->drop_content());
    if (partial_) {
      STEPPE_TRY(scratch_, kept_->empty_scratch());
      STEPPE_TRY_VOID(partial_->move_to(*scratch_, kMadeFile));
    }
    STEPPE_TRY(const kernel::Fd file, scratch_->open_file(kMadeFile));
    return keep(file, note);
  };
  done = co_await bulk::run(parts_.loop, keep_download);
  co_await release_partial(done);
  co_return done;
}

io::Task<Result<>> ArtifactFetch::make_tree() {
  ArtifactOrder order = order_for(plan_.git ? Step::kWhole : Step::kUnpack);
  if (plan_.git) order.request.destination = KeptArtifact::kTreeFiles;
  if (note_.encoding == kDecompressedUpload && !plan_.content.empty()) order.request.options["archive"] = "tar";
  const Result<Notes> left_out = co_await run_step(std::move(order), plan_.git ? nullptr : &file_->fd, deadline_);

  co_return co_await bulk::run(parts_.loop, [&]() -> Result<> {
    if (left_out.ok()) {
      STEPPE_TRY_VOID(kept_->keep_tree(tree_form(), *left_out));
      look();
      return tree_ ? Result<>() : Error(Code::kIo, "the unpacked artifact was changed as soon as it was kept");
    }

    // The file is not kept, so only this spares the next attempt its download.
    const Code code = left_out.error().code();
    if (!plan_.git && !is_reusable() && (code == Code::kInvalid || code == Code::kCorrupt)) {
      ArtifactNote fault = note_;
      fault.fault = left_out.error();
      (void)kept_->keep_fault(fault_name(), fault.encode());
    }
    return left_out.error();
  });
}

bool ArtifactFetch::goes_into_view() const {
  return !request_.view.empty() && size_of_result() >= ArtifactView::kSmallest && !plan_.git;
}

// The result may have been kept under other limits.
Result<> ArtifactFetch::check_limits() const {
  Bytes limit = tree_ ? parts_.settings.limits.bytes : parts_.settings.max_download;
  if (!goes_into_view() && request_.max_bytes.count != 0) limit = std::min(limit, request_.max_bytes);

  if (size_of_result() <= limit) return {};
  return {Code::kExhausted, std::format("{}: larger than {} bytes", plan_.url.shown(), limit.count)};
}

Result<> ArtifactFetch::place(const kernel::Beneath& task_dir) const {
  // A task may have left links there.
  STEPPE_TRY(kernel::Fd top, task_dir.open_directory("."));
  const kernel::Beneath without_links(std::move(top), "task directory");
  STEPPE_TRY_VOID(without_links.make_directories(plan_.directory, 0777));
  STEPPE_TRY(const kernel::Beneath into, without_links.sub(plan_.directory));

  kernel::Fd file;
  if (plan_.is_one_file() && !plan_.git) {
    STEPPE_TRY(file, tree_ ? tree_->files.open_file(kMadeFile) : file_->fd.duplicate());
  }
  if (!goes_into_view() && file) return copy_file(file, into, plan_.file_name, deadline_.stop);
  if (!goes_into_view()) return copy_tree(tree_->files, into, ExistingFiles::kReplace, deadline_.stop);

  STEPPE_TRY(const kernel::Beneath allocs, kernel::Beneath::at(parts_.settings.alloc_dir));
  STEPPE_TRY(const kernel::Beneath lower,
             ArtifactView(allocs, request_.view).add(tree_ ? tree_->record : file_->record, plan_.directory));
  if (!file) return link_tree(tree_->files, lower, into, deadline_.stop);
  STEPPE_TRY_VOID(kernel::remove_entry(into, plan_.file_name));
  return link_file(file, lower, plan_.file_name, deadline_.stop);
}

io::Task<Result<>> ArtifactFetch::place_in(const kernel::Beneath* task_dir) {
  co_return co_await bulk::run(parts_.loop, [&] { return place(*task_dir); });
}

io::Task<Result<>> ArtifactFetch::fill(const kernel::Beneath* task_dir, bool must_ask) {
  // A damaged file is fetched again, and the store of uploads has checked its own.
  if (!has_content() && file_ && plan_.content.empty() && is_reusable()) (void)co_await check();
  if (!has_content()) file_.reset();

  if (must_ask || !has_content()) {
    if (plan_.git) tree_.reset();
    else if (plan_.content.empty()) STEPPE_CO_TRY_VOID(co_await download());
    else STEPPE_CO_TRY_VOID(co_await with_room(std::bind_front(&ArtifactFetch::obtain_upload, this)));
  }
  spare_ = {};

  const bool is_worth_sharing = file_ && file_->record && file_->size >= SharedDownloads::kSmallest.count;
  if (parts_.settings.shared != nullptr && is_worth_sharing && !digest().empty())
    co_await parts_.settings.shared->offer({.space = request_.space, .digest = digest()}, kept_->path());

  if (needs_tree() && !tree_) STEPPE_CO_TRY_VOID(co_await with_room(std::bind_front(&ArtifactFetch::make_tree, this)));
  STEPPE_CO_TRY_VOID(check_limits());
  if (task_dir == nullptr) co_return Result<>();
  co_return co_await with_room(std::bind_front(&ArtifactFetch::place_in, this, task_dir));
}

// What cannot be removed now goes with a later collection.
Result<> ArtifactFetch::close_entry(const kernel::Beneath* task_dir, const Result<>& outcome) const {
  (void)kept_->drop_scratch();
  kept_->note_use(user());
  if (outcome.ok() && task_dir == nullptr && !is_pinned()) return kept_->add_ticket(user());

  if (outcome.ok()) (void)kept_->remove_ticket(user());
  if (!is_reusable() && (file_ || tree_) && !kept_->has_any_ticket()) (void)kept_->drop_content();
  return outcome;
}

io::Task<std::optional<Result<ArtifactFetch::Notes>>> ArtifactFetch::run_through_cache(const kernel::Beneath* task_dir,
                                                                                       IfMissing if_missing) {
  const auto open_entry = [&, now = parts_.loop.wall()]() -> Result<bool> {
    STEPPE_TRY(kept_, parts_.cache.open(key_));
    look();
    fault_note_ = kept_->find_fault(fault_name(), now);
    spare_ = parts_.cache.reserve();

    const bool must_ask = !is_pinned() && !kept_->has_ticket(user());
    if (if_missing == IfMissing::kFetch) kept_->note_use(user());
    return must_ask;
  };
  const Result<bool> must_ask = co_await io::run_blocking(parts_.loop, open_entry);
  if (!must_ask.ok()) co_return Result<Notes>(must_ask.error());
  if (if_missing == IfMissing::kGiveUp && (*must_ask || !has_content())) co_return std::nullopt;

  const Result<> filled = co_await fill(task_dir, *must_ask);
  const Result<> closed = co_await bulk::run(parts_.loop, [&] { return close_entry(task_dir, filled); });
  if (!closed.ok()) co_return Result<Notes>(closed.error());
  co_return Result<Notes>(tree_ ? tree_->left_out : Notes());
}

}  // namespace steppe::client
