#include "agent/fetch/artifact_fetcher.h"

#include <set>

#include "agent/fetch/artifact_fetch.h"
#include "init/base/text.h"
#include "init/io/posix_child.h"
#include "init/io/scope.h"
#include "init/sys/bulk/pacer.h"
#include "init/sys/bulk/priority.h"

namespace steppe::client {
namespace {

constexpr Duration kProgressPeriod = std::chrono::seconds(2);

// The fetches of one entry of the cache, which run one at a time.
struct Turns {
  explicit Turns(io::Loop& loop) : permit(loop, 1) {}

  io::Permits permit;
  const ArtifactFetch* current = nullptr;
  // The last download has had neither a checksum nor an ETag. Those that have waited for it then run side by side.
  bool each_must_download = false;
};

// A fetch that waits for its turn reports the progress of the one that has it.
io::Task<void> report_progress(io::Loop& loop, const ArtifactFetch& fetch, std::shared_ptr<const Turns> turns, DownloadProgress& reported,
                               std::stop_token stop) {
  for (;;) {
    const Result<> slept = co_await io::sleep_for(loop, kProgressPeriod, stop);
    if (!slept.ok() || stop.stop_requested()) co_return;

    DownloadProgress progress = fetch.progress();
    if (progress.arrived == 0 && turns != nullptr && turns->current != nullptr) progress = turns->current->progress();
    if (progress.arrived != 0 && std::exchange(reported, progress).arrived != progress.arrived) fetch.request().on_progress(progress);
  }
}

class NodeFetcher final : public ArtifactFetcher {
 public:
  NodeFetcher(io::Loop& loop, std::string program, std::vector<std::string> arguments, ArtifactSettings settings)
      : loop_(loop),
        settings_(std::move(settings)),
        children_(io::make_posix_processes(loop)),
        processes_(loop, *children_, std::move(program), std::move(arguments), settings_),
        cache_(settings_.alloc_dir) {}

  io::Task<Result<Notes>> fetch(const kernel::Beneath& task_dir, Request request, io::Deadline deadline) override {
    return run(&task_dir, std::move(request), std::move(deadline));
  }

  io::Task<Result<>> fetch_ahead(Request request, io::Deadline deadline) override {
    if (!uses_cache(request)) co_return Result<>();
    STEPPE_CO_TRY_VOID(co_await run(nullptr, std::move(request), std::move(deadline)));
    co_return Result<>();
  }

  io::Task<Result<>> collect(double threshold) override {
    const Instances instances = users.instances();
    co_return co_await bulk::run(loop_, [&, now = loop_.wall()] { return cache_.collect(instances, threshold, now); });
  }

  Bytes evictable() const override { return cache_.evictable(); }

  io::Task<bool> restore_reserve() override {
    const Instances instances = users.instances();
    const Result<ArtifactCache::Room> room = co_await bulk::run(loop_, [&] { return cache_.make_room(instances, 0); });
    co_return room.ok() && room->has_grown;
  }

 private:
  bool uses_cache(const Request& request) const {
    return !request.instance.empty() && !settings_.alloc_dir.empty() && may_stay_on_disk(request);
  }

  // Without `task_dir` it fetches ahead.
  io::Task<Result<Notes>> run(const kernel::Beneath* task_dir, Request request, io::Deadline deadline) {
    // What is plainly wrong is said without a process.
    STEPPE_CO_TRY(ArtifactPlan plan, ArtifactPlan::make(request));
    if (!plan.content.empty() && settings_.content == nullptr) co_return Error(Code::kInvalid, "only a job can use content that the cluster holds");
    ArtifactFetch fetch({loop_, settings_, processes_, cache_, users}, std::move(request), std::move(plan), std::move(deadline));

    std::shared_ptr<Turns> turns;
    if (uses_cache(fetch.request())) {
      std::erase_if(turns_, [](const auto& entry) { return entry.second.expired(); });
      turns = turns_[fetch.key()].lock();
      if (turns == nullptr) turns_[fetch.key()] = turns = std::make_shared<Turns>(loop_);
    }

    DownloadProgress reported;
    io::Scope reporting(loop_);
    if (fetch.request().on_progress) reporting.spawn(report_progress(loop_, fetch, turns, reported, reporting.token()));
    std::optional<Result<Notes>> notes;
    if (turns != nullptr) notes = co_await run_in_turn(fetch, task_dir, *turns);
    if (!notes) notes = co_await fetch.run_directly(*task_dir);
    reporting.request_stop();
    co_await reporting.join();

    // The last report stays among the task's events.
    const uint64_t whole = std::max(fetch.progress().arrived, reported.total);
    if (notes->ok() && reported.arrived != 0 && whole > reported.arrived) fetch.request().on_progress({whole, whole});
    co_return *std::move(notes);
  }

  static io::Task<std::optional<Result<Notes>>> run_in_turn(ArtifactFetch& fetch, const kernel::Beneath* task_dir, Turns& turns) {
    const Result<io::Permits::Held> turn = co_await turns.permit.take(fetch.deadline());
    if (!turn.ok()) co_return Result<Notes>(turn.error());

    using Missing = ArtifactFetch::IfMissing;
    const bool goes_alone = task_dir != nullptr && (turns.each_must_download || fetch.is_checkout());
    turns.current = &fetch;
    std::optional<Result<Notes>> notes = co_await fetch.run_through_cache(task_dir, goes_alone ? Missing::kGiveUp : Missing::kFetch);
    turns.current = nullptr;

    if (notes && notes->ok()) turns.each_must_download = !fetch.is_reusable();
    co_return notes;
  }

  io::Loop& loop_;
  const ArtifactSettings settings_;
  const std::unique_ptr<io::Processes> children_;
  ArtifactProcesses processes_;
  ArtifactCache cache_;
  std::map<std::string, std::weak_ptr<Turns>> turns_;  // by the cache's key
};

}  // namespace

int run_artifact_command(const std::vector<std::string>&) {
  bulk::follow_parent();
  return artifact_fetch_main(3, 4, 5);
}

std::unique_ptr<ArtifactFetcher> make_artifact_fetcher(io::Loop& loop, const std::string& program, ArtifactSettings settings,
                                                       std::vector<std::string> arguments) {
  return std::make_unique<NodeFetcher>(loop, program, std::move(arguments), std::move(settings));
}

std::vector<std::string> artifact_environment(const std::map<std::string, std::string, std::less<>>& environment, std::string_view names) {
  std::set<std::string, std::less<>> wanted{"SSL_CERT_DIR", "SSL_CERT_FILE", "HTTP_PROXY", "HTTPS_PROXY",
                                            "NO_PROXY", "http_proxy", "https_proxy", "no_proxy"};
  for (std::string_view name : split(names, ',')) wanted.emplace(trim(name));
  std::vector<std::string> out;
  for (const std::string& name : wanted) {
    if (auto found = environment.find(name); found != environment.end() && name != "PATH") out.push_back(name + "=" + found->second);
  }
  return out;
}

}  // namespace steppe::client
