#include "agent/client/disk_transfer/disk_migration.h"

#include <algorithm>
#include <format>

#include "agent/client/context/alloc_dir.h"
#include "agent/client/disk_transfer/disk_mirror.h"
#include "agent/client/link/server_link.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/node.pb.h"
#include "agent/schema/nodes.pb.h"
#include "init/base/text.h"
#include "init/sys/bulk/priority.h"
#include "init/sys/bulk/tree_sync.h"
#include "init/sys/kernel/file_access.h"

namespace steppe::client {
namespace {

constexpr Duration kDiskPieceLimit = std::chrono::seconds(60);
constexpr Duration kDiskAskAgain = std::chrono::milliseconds(250);
// No task has this name, so a copy that was cut off is never taken for a whole one.
constexpr const char* kIncomingDisk = "/.incoming";
constexpr int kMostDiskPasses = 100;

// Returns how many bytes the copy may have.
Result<Bytes> begin_disk_copy(const kernel::Beneath& allocs, const DiskFetch& what) {
  STEPPE_TRY_VOID(AllocDir::remove(allocs, what.previous));
  STEPPE_TRY_VOID(allocs.make_directories(what.previous + kIncomingDisk, 0700));
  STEPPE_TRY(const kernel::Fd root, allocs.open_directory("."));
  STEPPE_TRY(const kernel::FileSystemUsage disk, kernel::file_system_usage(root));
  return std::max(what.size, Bytes{disk.available / 2});
}

Result<> end_disk_copy(const kernel::Beneath& allocs, const std::string& previous) {
  STEPPE_TRY(const kernel::Beneath incoming, allocs.sub(previous + kIncomingDisk));
  STEPPE_TRY(const auto entries, incoming.list(""));
  for (const kernel::DirectoryEntry& entry : entries)
    STEPPE_TRY_VOID(incoming.move(entry.name, allocs, previous + "/" + entry.name));
  return {};
}

void name_file(const std::string& directory, const std::string& path, std::vector<std::string>& names) {
  constexpr size_t kMaxNameBytes = 200;
  if (names.size() < kMaxFilesNamed) names.push_back(directory + "/" + to_utf8(path.substr(0, kMaxNameBytes)));
}

// Asks the old node, and waits while it is away or its tasks still run.
class DiskAsker {
 public:
  DiskAsker(ClientContext& context, const DiskFetch& what, std::stop_token stop)
      : context_(context), what_(what), stop_(std::move(stop)), answered_(context.loop.now()) {}

  // A mirror's step that has failed cannot be repeated. It gives kUnavailable then, and its pass must begin again.
  io::Task<Result<schema::DiskPieceReply>> ask(schema::DiskPieceRequest request) {
    request.set_alloc_id(what_.previous);
    request.set_token(what_.token);
    while (true) {
      schema::DiskPieceReply reply;
      const io::Deadline deadline = io::Deadline::in(context_.loop, kDiskPieceLimit, stop_);
      const Result<> got = co_await context_.servers->disk_piece(request, reply, deadline);
      if (got.ok()) {
        failing_ = false;
        answered_ = context_.loop.now();
        if (reply.has_answer()) co_return reply;
        if (!reply.in_use()) note_old_agent();
      } else {
        STEPPE_CO_TRY_VOID(bear(got.error()));
        if (request.step().verb() != schema::DiskMirrorStep::BEGIN)
          co_return Error(Code::kUnavailable, got.error().message());
      }
      STEPPE_CO_TRY_VOID(co_await io::sleep_for(context_.loop, kDiskAskAgain, stop_));
    }
  }

  bool has_given_up() const { return given_up_; }

 private:
  // The first release has no mirror, and that of 0.3.0 refuses device files. The disk stays there until it can be sent.
  void note_old_agent() {
    if (std::exchange(knows_old_agent_, true)) return;
    context_.logger.warn("the previous disk waits for its node: upgrade that node's agent, which cannot send it",
                         {{"previous", what_.previous}});
  }

  Result<> bear(const Error& error) {
    const Code code = error.code();
    given_up_ = code == Code::kNotFound || code == Code::kDenied || code == Code::kUnsupported ||
                code == Code::kInvalid || stop_.stop_requested() ||
                context_.loop.now() - answered_ >= context_.disk_patience;
    if (given_up_) return error;

    if (!std::exchange(failing_, true))
      context_.logger.warn("the previous disk is not copied yet", {{"previous", what_.previous}, {"error", error}});
    return {};
  }

  ClientContext& context_;
  const DiskFetch& what_;
  const std::stop_token stop_;
  MonoTime answered_;
  bool failing_ = false, given_up_ = false, knows_old_agent_ = false;
};

// Fills the directories of a disk, one pass after the other.
struct DiskMirror {
  ClientContext& context;
  const DiskFetch& what;
  DiskAsker& asker;
  Bytes limit;
  FetchedDisk fetched = {};

  io::Task<Result<schema::DiskPieceReply>> ask(schema::DiskMirrorStep step, schema::DiskMirrorStep::Verb verb) {
    schema::DiskPieceRequest request;
    step.set_verb(verb);
    *request.mutable_step() = std::move(step);
    return asker.ask(std::move(request));
  }

  io::Task<Result<>> fetch(schema::DiskMirrorStep step, volumes::MirrorTarget& target, schema::MirrorBatch wanted) {
    for (schema::MirrorBatch& ranges : split_into_requests(wanted)) {
      *step.mutable_batch() = std::move(ranges);
      STEPPE_CO_TRY(const schema::DiskPieceReply reply, co_await ask(step, schema::DiskMirrorStep::READ));
      const schema::DiskMirrorAnswer& read = reply.answer();
      for (const schema::MirroredFile& range : read.batch().files()) fetched.size.count += range.data().size();
      if (fetched.size > limit)
        co_return Error(Code::kExhausted, std::format("it is larger than {} MiB", limit.count >> 20));

      auto write = [&] { return target.write(read.batch()); };
      STEPPE_CO_TRY_VOID(co_await bulk::run(context.loop, std::move(write)));
    }
    co_return Result<>();
  }

  io::Task<Result<>> pass(std::string directory) {
    schema::DiskMirrorStep step;
    step.set_pass_id(Uuid::random(context.rng).text());
    step.set_directory(directory);
    STEPPE_CO_TRY(const schema::DiskPieceReply begun, co_await ask(step, schema::DiskMirrorStep::BEGIN));
    const schema::DiskMirrorAnswer& listed = begun.answer();
    if (listed.missing()) co_return Result<>();

    const std::string below = what.previous + kIncomingDisk + "/" + directory;
    auto begin = [&]() -> Result<volumes::MirrorTarget> {
      STEPPE_TRY_VOID(context.alloc_root.make_directories(below, 0777));
      return volumes::MirrorTarget::begin(context.alloc_root_path + "/" + below, volumes::Writers::kStopped,
                                          {listed.disk_bytes()}, listed.files());
    };
    STEPPE_CO_TRY(volumes::MirrorTarget target, co_await io::run_blocking(context.loop, std::move(begin)));
    target.allow_simpler_attributes();

    for (bool last = false; !last;) {
      STEPPE_CO_TRY(schema::DiskPieceReply reply, co_await ask(step, schema::DiskMirrorStep::DESCRIBE));
      schema::DiskMirrorAnswer& described = *reply.mutable_answer();
      drop_privileges(*described.mutable_batch());
      auto compare = [&] { return target.compare(described.batch()); };
      STEPPE_CO_TRY(schema::MirrorBatch wanted, co_await bulk::run(context.loop, std::move(compare)));
      STEPPE_CO_TRY_VOID(co_await fetch(step, target, std::move(wanted)));
      last = described.batch().last();
    }

    for (const schema::DiskEntry& entry : begun.entries()) name_file(directory, entry.path(), fetched.left_out);
    for (const std::string& path : target.simplified()) name_file(directory, path, fetched.simplified);
    co_return Result<>();
  }

  io::Task<Result<FetchedDisk>> run() {
    int passes = 0;
    for (const std::string& directory : kept_directories(what.tasks)) {
      Result<> done = co_await pass(directory);
      while (!done.ok() && done.error().code() == Code::kUnavailable && !asker.has_given_up() &&
             ++passes < kMostDiskPasses)
        done = co_await pass(directory);
      if (!done.ok()) co_return done.error();
    }
    co_return fetched;
  }
};

io::Task<Result<FetchedDisk>> copy_disk(ClientContext& context, const DiskFetch& what, std::stop_token stop) {
  auto begin = [&context, &what] { return begin_disk_copy(context.alloc_root, what); };
  STEPPE_CO_TRY(const Bytes limit, co_await io::run_blocking(context.loop, std::move(begin)));

  DiskAsker asker(context, what, std::move(stop));
  DiskMirror mirror{context, what, asker, limit};
  STEPPE_CO_TRY(FetchedDisk copied, co_await mirror.run());

  // The copy gets its name only when it is on the disk.
  auto sync = [&context, &what]() -> Result<> {
    STEPPE_TRY(const kernel::Beneath copy, context.alloc_root.sub(what.previous));
    return bulk::sync_tree(copy);
  };
  STEPPE_CO_TRY_VOID(co_await bulk::run(context.loop, std::move(sync)));

  auto end = [&context, &what] { return end_disk_copy(context.alloc_root, what.previous); };
  STEPPE_CO_TRY_VOID(co_await io::run_blocking(context.loop, std::move(end)));
  co_return copied;
}

}  // namespace

io::Task<Result<FetchedDisk>> fetch_disk(ClientContext& context, DiskFetch what, std::stop_token stop) {
  const Result<FetchedDisk> copied = co_await copy_disk(context, what, std::move(stop));
  if (!copied.ok()) {
    auto remove = [&context, &what] { return AllocDir::remove(context.alloc_root, what.previous); };
    (void)co_await io::run_blocking(context.loop, std::move(remove));
  }
  co_return copied;
}

}  // namespace steppe::client
