#include "agent/fetch/artifact_fetcher.h"

#include <fcntl.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <format>
#include <set>

#include "agent/fetch/kept_artifacts.h"
#include "agent/fetch/partial_downloads.h"
#include "agent/lib/content_names/content_names.h"
#include "agent/lib/resolver/name_channel.h"
#include "init/base/text.h"
#include "init/io/posix_child.h"
#include "init/io/scope.h"
#include "init/sys/bulk/pacer.h"
#include "init/sys/bulk/priority.h"
#include "init/sys/kernel/descriptor_io.h"
#include "init/sys/kernel/process.h"

namespace steppe::client {

ChildArtifactFetcher::ChildArtifactFetcher(io::Loop& loop, io::Processes& processes, std::string program,
                                           std::vector<std::string> arguments, ArtifactSettings settings)
    : loop_(loop), processes_(processes), program_(std::move(program)), arguments_(std::move(arguments)), settings_(std::move(settings)), freed_(loop) {}

namespace {

constexpr std::string_view kTrustFile = "SSL_CERT_FILE=", kTrustDirectories = "SSL_CERT_DIR=";

// What OpenSSL reads for these variables, to be granted before the process is shut in.
std::vector<std::string> trusted_paths(const std::vector<std::string>& environment) {
  std::vector<std::string> out;
  for (std::string_view entry : environment) {
    if (entry.starts_with(kTrustFile)) out.emplace_back(entry.substr(kTrustFile.size()));
    if (!entry.starts_with(kTrustDirectories)) continue;
    for (std::string_view path : split(entry.substr(kTrustDirectories.size()), ':')) out.emplace_back(path);
  }
  return out;
}

// A proxy is named by the node's owner, so the job's namespace does not count for it.
io::Task<std::string> look_up_for_job(const ArtifactSettings* settings, std::string space, std::string host, io::Deadline deadline) {
  const auto names_proxy = [name = lower(host)](const std::string& entry) { return lower(entry).starts_with("http") && lower(entry).contains(name); };
  const std::string own = space.empty() ? "" : resolver::name_in_namespace(host, space);
  if (!own.empty() && std::ranges::none_of(settings->environment, names_proxy)) {
    std::string address = co_await settings->catalog(own, deadline);
    if (!address.empty()) co_return address;
  }
  co_return co_await settings->catalog(std::move(host), std::move(deadline));
}

// What is meant for secrets/ is not left on the disk.
bool may_stay_on_disk(const ArtifactPlan& plan, const std::string& alloc_dir) {
  return !plan.git && plan.url.scheme != "file" && !alloc_dir.empty() && !(plan.directory + "/").starts_with("secrets/");
}

// (blocks) Failing to keep a file only costs a later download.
void keep_download(const KeptArtifact& kept, const kernel::Fd& note_file, const Result<PartialDownload>& partial) {
  const Result<ArtifactNote> note = ArtifactNote::decode(kernel::read_all(note_file, "the note", Bytes::kib(8)).value_or(""));
  if (note.ok() && partial.ok()) (void)kept.keep(*note, *partial);
  kept.note_use();
}

// (blocks)
Result<PartialDownload> claim_partial(const ArtifactPlan& plan, const ArtifactOrder& order) {
  if (!may_stay_on_disk(plan, order.alloc_dir)) return Error(Code::kUnsupported, "this artifact is not resumed");
  return PartialDownload::claim(order.alloc_dir, order.request.space + '\0' + ArtifactOrder{order.request}.encode());
}

Result<ArtifactFetcher::Notes> read_child_answer(const kernel::Fd& answer, const Result<io::ExitStatus>& exit) {
  if (!exit.ok()) return exit.error().wrap("artifact");

  std::array<std::byte, kMaxAnswer> text;
  Result<size_t> n = kernel::read_now(answer.get(), text);
  if (n.ok() && *n > 0) return decode_answer(as_text({text.data(), *n}));
  return Error(Code::kUnavailable, std::format("the artifact process ended without an answer (exit code {}, signal {})", exit->code, exit->signal));
}

// Reports less and less often, since a task keeps only its last few events.
io::Task<void> report_arrived(io::Loop& loop, const PartialDownload& partial, const ArtifactFetcher::Request& request, std::stop_token stop) {
  for (Duration pause = std::chrono::seconds(10);; pause = std::min<Duration>(pause * 3 / 2, std::chrono::minutes(2))) {
    const Result<> slept = co_await io::sleep_for(loop, pause, stop);
    if (!slept.ok()) co_return;
    const double mebibytes = static_cast<double>(partial.arrived().count) / (1 << 20);
    if (mebibytes > 0) request.on_progress(std::format("Artifact download progress: {:.1f} MiB", mebibytes));
  }
}

// Gives the place back when the fetch ends, however it does.
struct Place {
  int& running;
  io::Event& freed;
  ~Place() {
    --running;
    freed.pulse();
  }
};

}  // namespace

io::Task<Result<ArtifactFetcher::Notes>> ChildArtifactFetcher::fetch(const kernel::Beneath& task_dir, Request request, io::Deadline deadline) {
  // What is plainly wrong is said without a process.
  STEPPE_CO_TRY(const ArtifactPlan plan, ArtifactPlan::make(request));
  if (!plan.content.empty() && request.content == nullptr) co_return Error(Code::kInvalid, "only a job can use content that the cluster holds");
  if (request.instance.empty() || !may_stay_on_disk(plan, settings_.alloc_dir))
    co_return co_await run_child(task_dir, plan, std::move(request), nullptr, std::move(deadline));

  // Tasks that want one file at once wait for the first. They then run side by side, as it may not have been kept.
  const KeptArtifact kept(settings_.alloc_dir, plan, request);
  const auto [entry, is_first] = first_fetches_.try_emplace(kept.key());
  if (is_first) entry->second = std::make_shared<io::Event>(loop_);
  const std::shared_ptr<io::Event> first_done = entry->second;
  if (!is_first) STEPPE_CO_TRY_VOID(co_await first_done->wait(deadline));

  Result<Notes> notes = co_await run_child(task_dir, plan, std::move(request), &kept, std::move(deadline));
  if (is_first) {
    first_fetches_.erase(kept.key());
    first_done->set();
  }
  co_return notes;
}

io::Task<Result<ArtifactFetcher::Notes>> ChildArtifactFetcher::run_child(const kernel::Beneath& task_dir, const ArtifactPlan& plan, Request request,
                                                                         const KeptArtifact* kept, io::Deadline deadline) {
  STEPPE_CO_TRY(kernel::Fd directory, task_dir.open(".", O_RDONLY | O_DIRECTORY));
  while (running_ >= kMaxConcurrent) STEPPE_CO_TRY_VOID(co_await freed_.wait(deadline));
  ++running_;
  Place place{running_, freed_};
  archive::Limits limits = settings_.limits;
  // The default suits downloads. A folder of a program with its dependencies has more files.
  if (!plan.content.empty() && limits.files == archive::Limits().files) limits.files = content::kMaxFilesInFolder;
  Bytes max_download = settings_.max_download;
  if (request.max_bytes.count != 0) {
    limits.bytes = std::min(limits.bytes, request.max_bytes);
    max_download = std::min(max_download, request.max_bytes);
  }
  ArtifactOrder order{std::move(request), limits, max_download, settings_.time_limit_s, trusted_paths(settings_.environment), settings_.alloc_dir, settings_.allowed_paths};
  KeptArtifact::Found found;
  if (kept != nullptr) found = co_await io::run_blocking(loop_, [&, now = loop_.wall()] { return kept->find(now); });
  order.keeps = kept != nullptr;
  order.kept_note = found.note;
  order.fault_note = found.fault_note;
  STEPPE_CO_TRY(const kernel::Fd note, kernel::memory_file("artifact-note"));
  STEPPE_CO_TRY(kernel::Fd sealed, kernel::sealed_memfd("artifact-order", as_bytes(order.encode()), kernel::Executable::kNo));
  STEPPE_CO_TRY(kernel::Pipe answer, kernel::make_pipe());
  io::SpawnOptions options;
  options.program = program_;
  options.arguments = arguments_;
  options.environment = {"PATH=/usr/bin:/bin"};
  options.environment.insert(options.environment.end(), settings_.environment.begin(), settings_.environment.end());
  options.descriptors = {{sealed.get(), 3}, {directory.get(), 4}, {answer.write.get(), 5}};
  if (order.request.content != nullptr) options.descriptors.emplace_back(order.request.content->get(), kContentFd);
  if (found.file) options.descriptors.emplace_back(found.file.get(), kKeptArtifactFd);
  if (order.keeps) options.descriptors.emplace_back(note.get(), kArtifactNoteFd);
  resolver::CatalogLookup lookup;
  if (settings_.catalog) lookup = std::bind_front(look_up_for_job, &settings_, order.request.space);
  resolver::NameChannel names(loop_, std::move(lookup));
  STEPPE_CO_TRY_VOID(names.offer_to(options));
  const Result<PartialDownload> partial = co_await io::run_blocking(loop_, [&] { return claim_partial(plan, order); });
  if (partial.ok()) partial->offer_to(options);
  bulk::offer_to(options);
  STEPPE_CO_TRY(std::unique_ptr<io::Child> child, processes_.spawn(options));
  co_await bulk::lower_priority(loop_, child->pid());
  STEPPE_CO_TRY_VOID(answer.write.close());
  io::Scope progress(loop_);
  if (partial.ok() && order.request.on_progress) progress.spawn(report_arrived(loop_, *partial, order.request, progress.token()));
  Result<io::ExitStatus> exit = co_await names.serve_and_wait(*child, deadline);
  progress.request_stop();
  co_await progress.join();
  if (!exit.ok()) {
    // It may be in a sync: waiting for that in its destructor would stall the loop.
    (void)child->signal(SIGKILL);
    (void)co_await child->wait({});
  }

  Result<Notes> notes = read_child_answer(answer.read, exit);
  if (kept != nullptr) co_await io::run_blocking(loop_, [&] { return keep_download(*kept, note, partial), true; });
  if (partial.ok()) co_await partial->finish(loop_, notes.ok() ? Result<>() : notes.error());
  co_return notes;
}

namespace {

class OwnProcessFetcher final : public ArtifactFetcher {
 public:
  OwnProcessFetcher(io::Loop& loop, const std::string& program, ArtifactSettings settings)
      : processes_(io::make_posix_processes(loop)), fetcher_(loop, *processes_, program, {kArtifactCommand}, std::move(settings)) {}
  io::Task<Result<Notes>> fetch(const kernel::Beneath& task_dir, Request request, io::Deadline deadline) override {
    return fetcher_.fetch(task_dir, std::move(request), std::move(deadline));
  }

 private:
  std::unique_ptr<io::Processes> processes_;
  ChildArtifactFetcher fetcher_;
};

}  // namespace

int run_artifact_command(const std::vector<std::string>&) {
  bulk::follow_parent();
  return artifact_fetch_main(3, 4, 5);
}

std::unique_ptr<ArtifactFetcher> make_artifact_fetcher(io::Loop& loop, const std::string& program, ArtifactSettings settings) {
  return std::make_unique<OwnProcessFetcher>(loop, program, std::move(settings));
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
