#include "agent/fetch/artifact_processes.h"

#include <fcntl.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <format>

#include "agent/lib/content_names/content_names.h"
#include "agent/lib/resolver/name_channel.h"
#include "init/base/text.h"
#include "init/sys/bulk/pacer.h"
#include "init/sys/bulk/priority.h"
#include "init/sys/kernel/descriptor_io.h"
#include "init/sys/kernel/process.h"

namespace steppe::client {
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
io::Task<std::string> look_up_for_job(const ArtifactSettings* settings, std::string space, std::string host,
                                      io::Deadline deadline) {
  const auto names_proxy = [name = lower(host)](const std::string& entry) {
    return lower(entry).starts_with("http") && lower(entry).contains(name);
  };
  const std::string own = space.empty() ? "" : resolver::name_in_namespace(host, space);
  if (!own.empty() && std::ranges::none_of(settings->environment, names_proxy)) {
    std::string address = co_await settings->catalog(own, deadline);
    if (!address.empty()) co_return address;
  }
  co_return co_await settings->catalog(std::move(host), std::move(deadline));
}

Result<ArtifactFetcher::Notes> read_child_answer(const kernel::Fd& answer, const Result<io::ExitStatus>& exit) {
  if (!exit.ok()) return exit.error().wrap("artifact");

  std::array<std::byte, kMaxAnswer> text;
  Result<size_t> n = kernel::read_now(answer.get(), text);
  if (n.ok() && *n > 0) return decode_answer(as_text({text.data(), *n}));
  return Error(Code::kUnavailable, std::format("the artifact process ended without an answer (exit code {}, signal {})",
                                               exit->code, exit->signal));
}

// An answer has an error's code and text, and not its errno.
Error as_lack_of_room(std::string_view text) {
  const std::string reason = Error::from_errno(ENOSPC, "").message();
  if (text.ends_with(reason)) text.remove_suffix(reason.size());
  return Error::from_errno(ENOSPC, std::string(text));
}

}  // namespace

ArtifactOrder ArtifactProcesses::order_for(const ArtifactFetcher::Request& request, const ArtifactPlan& plan) const {
  ArtifactOrder order{.request = request,
                      .limits = settings_.limits,
                      .max_download = settings_.max_download,
                      .time_limit_s = settings_.time_limit_s,
                      .readable = trusted_paths(settings_.environment),
                      .alloc_dir = settings_.alloc_dir,
                      .allowed_paths = settings_.allowed_paths};

  // The default suits downloads. A folder of a program with its dependencies has more files.
  if (!plan.content.empty() && order.limits.files == archive::Limits().files)
    order.limits.files = content::kMaxFilesInFolder;
  if (request.max_bytes.count != 0) {
    order.limits.bytes = std::min(order.limits.bytes, request.max_bytes);
    order.max_download = std::min(order.max_download, request.max_bytes);
  }
  return order;
}

io::Task<Result<ArtifactFetcher::Notes>> ArtifactProcesses::run(ArtifactOrder order, Files files,
                                                                io::Deadline deadline) {
  STEPPE_CO_TRY(const io::Permits::Held place, co_await places_.take(deadline));
  STEPPE_CO_TRY(const kernel::Fd directory, files.directory->open(".", O_RDONLY | O_DIRECTORY));
  STEPPE_CO_TRY(const kernel::Fd sealed,
                kernel::sealed_memfd("artifact-order", as_bytes(order.encode()), kernel::Executable::kNo));
  STEPPE_CO_TRY(kernel::Pipe answer, kernel::make_pipe());

  io::SpawnOptions options;
  options.program = program_;
  options.arguments = arguments_;
  options.environment = {"PATH=/usr/bin:/bin"};
  options.environment.insert(options.environment.end(), settings_.environment.begin(), settings_.environment.end());
  options.descriptors = {{sealed.get(), 3}, {directory.get(), 4}, {answer.write.get(), 5}};
  if (files.input != nullptr) options.descriptors.emplace_back(files.input->get(), kInputFd);
  if (files.partial != nullptr) files.partial->offer_to(options);
  STEPPE_CO_TRY_VOID(files.report->offer_to(options));
  bulk::offer_to(options);

  resolver::CatalogLookup lookup;
  if (settings_.catalog) lookup = std::bind_front(look_up_for_job, &settings_, order.request.space);
  resolver::NameChannel names(loop_, std::move(lookup));
  STEPPE_CO_TRY_VOID(names.offer_to(options));

  STEPPE_CO_TRY(const std::unique_ptr<io::Child> child, processes_.spawn(options));
  co_await bulk::lower_priority(loop_, child->pid());
  STEPPE_CO_TRY_VOID(answer.write.close());
  const Result<io::ExitStatus> exit = co_await names.serve_and_wait(*child, deadline);
  if (!exit.ok()) {
    // It may be in a sync: waiting for that in its destructor would stall the loop.
    (void)child->signal(SIGKILL);
    (void)co_await child->wait({});
  }

  Result<ArtifactFetcher::Notes> notes = read_child_answer(answer.read, exit);
  if (!notes.ok() && files.report->lacks_room()) co_return as_lack_of_room(notes.error().message());
  co_return notes;
}

}  // namespace steppe::client
