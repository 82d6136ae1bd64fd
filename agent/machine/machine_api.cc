#include "agent/machine/machine_api.h"

#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <format>
#include <span>

#include "agent/endpoint/edit_conflict.h"
#include "agent/machine/config_change.h"
#include "agent/machine/first_token.h"
#include "agent/machine/profile_store.h"
#include "agent/machine/trial.h"
#include "agent/machine/untried_image.h"
#include "agent/schema/codec.h"
#include "agent/schema/machine.pb.h"
#include "agent/schema/power.pb.h"
#include "init/base/text.h"
#include "init/control/ask.h"
#include "init/machine/applied_document.h"
#include "init/machine/document_edits.h"
#include "init/machine/machine_config.h"
#include "init/machine/network/uplink_routes.h"
#include "init/machine/repair/records.h"
#include "init/machine/secret_settings.h"
#include "init/sys/bulk/priority.h"
#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/host_file.h"
#include "init/sys/kernel/process.h"
#include "init/sys/kernel/wall_clock.h"

namespace steppe::machine_api {

using endpoint::Failure;
using endpoint::Method;

namespace {

constexpr Duration kAskLimit = std::chrono::seconds(5);
constexpr Duration kDisksLimit = std::chrono::seconds(50);    // a failing disk may not answer
constexpr Duration kFetchLimit = std::chrono::minutes(5);     // `steppe` waits six for an answer
constexpr Duration kLookAgain = std::chrono::seconds(3);      // at a trial
constexpr Duration kAskAgain = std::chrono::seconds(30);      // for a blessing that was refused
constexpr std::string_view kMachineService = "machine";       // of PID 1: steppe-node machine
constexpr const char* kHadHeartbeats = "had-heartbeats";      // a file in our directory

bool is_socket(const std::string& path) {
  const size_t slash = path.rfind('/');
  Result<kernel::Beneath> directory = kernel::Beneath::at(path.substr(0, slash + 1));
  if (!directory.ok()) return false;
  const Result<kernel::FileInfo> info = directory->stat(path.substr(slash + 1));
  return info.ok() && info->type == kernel::FileType::kSocket;
}

// An answer of the child, as the message whose JSON it is.
endpoint::Outcome<> read_reply(const std::string& text, google::protobuf::Message& reply) {
  Result<> read = schema::read_json(text, &reply);
  if (!read.ok()) return Failure(500, Code::kCorrupt, "the answer of steppe-node: " + read.error().message());
  return {};
}

void fill(const control::Reply& state, schema::MachineServicesReply& reply) {
  for (size_t i = 0; i < state.count; ++i) {
    const control::Service& service = state.services[i];
    schema::MachineService& row = *reply.add_services();
    row.set_name(std::string(service.name.view()));
    row.set_state(std::string(control::state_name(service.state)));
    row.set_pid(service.pid);
    row.set_crashes(service.crashes);
    row.set_last_end(std::string(service.last_end.view()));
    row.set_status(std::string(service.status.view()));
  }
}

std::optional<std::string> document_at(const std::string& path) {
  Result<std::string> text = kernel::read_host_file(path, Bytes(machine::kMaxConfigBytes));
  return text.ok() ? std::optional(*std::move(text)) : std::nullopt;
}

void describe_configuration(const std::string& root, schema::MachineInfoReply& reply) {
  reply.set_configuration(machine::describe_trial(root));
  const std::string problems = document_at(root + "run/steppe/kernel-problems").value_or("");
  for (const std::string_view line : split(problems, '\n')) {
    if (!line.empty()) reply.add_problems(to_utf8(line));
  }
}

void describe_uplinks(const std::string& root, schema::MachineInfoReply& reply) {
  for (const network::UplinkState& state : network::published_uplinks(root)) {
    schema::MachineUplink& uplink = *reply.add_uplinks();
    uplink.set_name(to_utf8(state.name));
    uplink.set_in_use(state.in_use);
    uplink.set_usable(state.usable);
    uplink.set_metered(state.metered);
  }
}

void describe_repairs(const std::string& root, schema::MachineInfoReply& reply) {
  const repair::Report report = repair::read_report(document_at(std::format("{}state/{}", root, repair::kReportFile)).value_or(""));
  for (const repair::PartitionRepair& made : report.repairs) {
    schema::MachineRepair& shown = *reply.add_repairs();
    shown.set_partition(made.name);
    shown.set_device(made.device);
    shown.set_result(std::string(repair::verdict_name(made.verdict)));
    shown.set_boot_id(report.boot_id);
    shown.mutable_lines()->Assign(made.lines.begin(), made.lines.end());
  }
}

std::string without_secrets(const machine::AppliedDocument& document) {
  return machine::hide_secret_settings(machine::hide_secrets(document.text));
}

}  // namespace

MachineApi::MachineApi(io::Loop& loop, io::Processes& processes, log::Logger logger, Options options)
    : loop_(loop),
      logger_(std::move(logger)),
      options_(std::move(options)),
      appliance_(is_socket(options_.control)),
      view_(options_.root),
      uploads_(options_.directory + "/upload"),
      node_(loop, processes, options_.node_program) {}

void MachineApi::serve(endpoint::Dispatcher& dispatcher) {
  using schema::MachineRequest;
  dispatcher.add<Method::kMachineInfo>(loop_, [this](const MachineRequest&, const Call&, auto& reply) { return info(reply); });
  dispatcher.add<Method::kMachineDmesg>(loop_, [this](const MachineRequest& request, const Call&, schema::MachineDmesgReply& reply) {
    return look<schema::MachineDmesgReply>([this, lines = request.lines()](auto& into) { return view_.dmesg(lines, into); }, reply);
  });
  dispatcher.add<Method::kMachineLogs>(loop_, [this](const MachineRequest& request, const Call&, schema::MachineLogsReply& reply) {
    return look<schema::MachineLogsReply>([this, lines = request.lines()](auto& into) { return view_.logs(lines, into); }, reply);
  });
  dispatcher.add<Method::kMachineServices>(loop_, [this](const MachineRequest&, const Call&, auto& reply) { return services(reply); });
  dispatcher.add<Method::kMachineDisks>(loop_, [this](const MachineRequest&, const Call& call, auto& reply) { return disks(call, reply); });
  dispatcher.add<Method::kMachineMounts>(loop_, [this](const MachineRequest&, const Call&, schema::MachineMountsReply& reply) {
    return look<schema::MachineMountsReply>([this](auto& into) { return view_.mounts(into); }, reply);
  });
  dispatcher.add<Method::kMachineProcesses>(loop_, [this](const MachineRequest&, const Call&, schema::MachineProcessesReply& reply) {
    return look<schema::MachineProcessesReply>([this](auto& into) { return view_.processes(into); }, reply);
  });
  dispatcher.add<Method::kMachineTime>(loop_, [this](const MachineRequest&, const Call&, schema::MachineTimeReply& reply) {
    return look<schema::MachineTimeReply>([this, now = loop_.wall().unix_ns](auto& into) { return view_.time(now, into); }, reply);
  });
  dispatcher.add<Method::kMachineSetTime>(loop_, [this](const auto& request, const Call& call, auto& reply) { return set_time(request, call, reply); });
  dispatcher.add<Method::kStatusTime>(loop_, [this](const auto&, const Call&, auto& reply) { return tell_time(reply); });
  dispatcher.add<Method::kMachineSlots>(loop_, [this](const MachineRequest&, const Call& call, auto& reply) { return slots(call.deadline().stop, reply); });
  dispatcher.add<Method::kMachineReboot>(loop_, [this](const auto& request, const Call& call, auto& reply) { return end(control::Ending::kReboot, request, call, reply); });
  dispatcher.add<Method::kMachinePoweroff>(loop_, [this](const auto& request, const Call& call, auto& reply) { return end(control::Ending::kPowerOff, request, call, reply); });
  dispatcher.add<Method::kMachineColdStart>(loop_, std::bind_front(&MachineApi::cold_start, this));
  dispatcher.add<Method::kClientWake>(loop_, std::bind_front(&MachineApi::follow_power_order, this));
  dispatcher.add<Method::kMachineUpload>(loop_, [this](const auto& request, const Call& call, auto& reply) { return upload(request, call.deadline().stop, reply); });
  dispatcher.add<Method::kMachineStage>(loop_, [this](const auto& request, const Call& call, auto& reply) { return stage(request, call.deadline().stop, reply); });
  dispatcher.add<Method::kMachineTry>(loop_, [this](const auto& request, const Call& call, auto& reply) {
    std::vector<std::string> words{"try", request.version()};
    if (request.downgrade()) words.push_back("-downgrade");
    return change(std::move(words), call.deadline().stop, reply);
  });
  dispatcher.add<Method::kMachineBless>(loop_, [this](const auto&, const Call& call, auto& reply) { return change({"bless"}, call.deadline().stop, reply); });
  dispatcher.add<Method::kMachineRevert>(loop_, [this](const auto&, const Call& call, auto& reply) { return change({"revert"}, call.deadline().stop, reply); });
  dispatcher.add<Method::kMachineForgive>(loop_, [this](const auto& request, const Call& call, auto& reply) { return change({"forgive", request.digest()}, call.deadline().stop, reply); });
  dispatcher.add<Method::kMachineKexec>(loop_, [this](const auto&, const Call&, auto&) { return refuse_kexec(); });
  dispatcher.add<Method::kMachineInstall>(loop_, [this](const auto& request, const Call& call, auto& reply) { return install(request, call.deadline().stop, reply); });
  dispatcher.add<Method::kMachineWipe>(loop_, [this](const auto& request, const Call& call, auto& reply) { return wipe(request, call.deadline().stop, reply); });
  dispatcher.add<Method::kMachineRepair>(loop_, [this](const auto& request, const Call& call, auto& reply) { return repair(request, call, reply); });
  dispatcher.add<Method::kMachineConfigGet>(loop_, [this](const auto& request, const Call&, auto& reply) { return request.origins() ? config_origins(reply) : config_get(reply); });
  dispatcher.add<Method::kMachineConfigApply>(loop_, [this](const auto& request, const Call& call, auto& reply) { return config_apply(request, call, reply); });
}

endpoint::Outcome<> MachineApi::guard() const {
  if (appliance_) return {};
  return Failure(501, Code::kUnsupported, "not an appliance node: this agent runs on an ordinary operating system, which looks after its machine by itself");
}

template <class Reply>
io::Task<endpoint::Outcome<>> MachineApi::look(std::move_only_function<Result<>(Reply&)> read, Reply& reply) {
  STEPPE_CO_TRY_VOID(guard());
  auto work = [&read, &reply] { return read(reply); };
  Result<> done = co_await io::run_blocking(loop_, work);
  if (!done.ok()) co_return Failure(std::move(done).error());
  co_return Outcome<>();
}

io::Task<Result<control::Reply>> MachineApi::ask(control::Request request) {
  auto work = [request, path = options_.control] { return control::ask(request, kAskLimit, path); };
  co_return co_await io::run_blocking(loop_, work);
}

io::Task<endpoint::Outcome<>> MachineApi::info(schema::MachineInfoReply& reply) {
  STEPPE_CO_TRY_VOID(guard());
  STEPPE_CO_TRY_VOID(co_await look<schema::MachineInfoReply>([this](auto& into) {
    describe_configuration(options_.root + "/", into);
    describe_repairs(options_.root + "/", into);
    describe_uplinks(options_.root + "/", into);
    return view_.info(into);
  }, reply));
  const Result<control::Reply> state = co_await ask({.verb = control::Verb::kState});
  if (!state.ok()) co_return Failure(state.error());
  reply.set_trial(state->trial);
  reply.set_trial_left_s(state->trial_left_s);
  co_return Outcome<>();
}

io::Task<endpoint::Outcome<>> MachineApi::services(schema::MachineServicesReply& reply) {
  STEPPE_CO_TRY_VOID(guard());
  const Result<control::Reply> state = co_await ask({.verb = control::Verb::kState});
  if (!state.ok()) co_return Failure(state.error());
  fill(*state, reply);
  co_return Outcome<>();
}

io::Task<endpoint::Outcome<>> MachineApi::slots(std::stop_token stop, schema::MachineSlotsReply& reply) {
  STEPPE_CO_TRY_VOID(guard());
  STEPPE_CO_TRY(const std::string text, co_await node_.run({"slots", "list"}, std::move(stop)));
  co_return read_reply(text, reply);
}

io::Task<endpoint::Outcome<>> MachineApi::end(control::Ending ending, const schema::MachineEndRequest& request, const Call& call, schema::MachineEndReply& reply) {
  STEPPE_CO_TRY_VOID(guard());
  const Result<control::Reply> state = co_await ask({.verb = control::Verb::kState});
  if (state.ok() && state->trial) {
    // People who restart a machine do not judge its image.
    const Outcome<std::string> returned = co_await node_.run({"slots", "return-try"}, call.deadline().stop);
    if (!returned.ok()) logger_.warn("this restart costs the image on trial one try", {{"error", returned.error().message()}});
  }
  co_await arrange_next_start();
  const std::string why = request.reason().empty() ? std::string("over the API") : request.reason();
  control::Request wanted{.verb = control::Verb::kEnd, .ending = ending, .reason = std::format("{} ({})", why, call.identity().name())};
  const Result<control::Reply> done = co_await ask(wanted);
  if (!done.ok() && done.error().code() == Code::kUnavailable) co_return Failure(409, Code::kUnavailable, done.error().message());
  if (!done.ok()) co_return Failure(done.error());
  logger_.info("the machine goes down", {{"reason", wanted.reason.view()}});
  reply.set_summary(ending == control::Ending::kReboot ? "the machine reboots" : "the machine powers off");
  co_return Outcome<>();
}

io::Task<endpoint::Outcome<>> MachineApi::upload(const schema::MachineUploadRequest& request, std::stop_token stop, schema::MachineUploadReply& reply) {
  STEPPE_CO_TRY_VOID(guard());
  if (!request.url().empty()) co_return co_await fetch(request, std::move(stop), reply);
  auto work = [this, &request] { return uploads_.write(request.digest(), request.offset(), request.size(), as_bytes(request.data()), request.keep()); };
  STEPPE_CO_TRY(const uint64_t have, co_await bulk::run(loop_, work));
  reply.set_offset(have);
  co_return Outcome<>();
}

io::Task<endpoint::Outcome<>> MachineApi::fetch(const schema::MachineUploadRequest& request, std::stop_token stop, schema::MachineUploadReply& reply) {
  const std::string url = request.url(), digest = request.digest();
  // A file of the machine's own is nobody's upload.
  if (!url.starts_with("http://") && !url.starts_with("https://")) co_return endpoint::bad_request("url: expected one that begins with http:// or https://");
  if (!options_.fetch) co_return Failure(501, Code::kUnsupported, "this agent fetches nothing");
  auto begin = [this, &digest] { return uploads_.begin(digest); };
  STEPPE_CO_TRY(std::optional<images::Store::Place> place, co_await io::run_blocking(loop_, begin));
  if (place) {
    const io::Deadline deadline = io::Deadline::in(loop_, kFetchLimit, std::move(stop));
    Options::Fetch what{.url = url, .sha256 = digest, .name = place->name, .most = place->most};
    Result<> fetched = co_await options_.fetch(place->directory, std::move(what), deadline);
    if (!fetched.ok()) co_return Failure(std::move(fetched).error());
  }
  auto finish = [this, &digest, fetched = place.has_value()]() -> Outcome<uint64_t> { return fetched ? uploads_.finish(digest) : uint64_t{0}; };
  STEPPE_CO_TRY(const uint64_t size, co_await bulk::run(loop_, finish));
  reply.set_offset(size);
  co_return Outcome<>();
}

io::Task<endpoint::Outcome<>> MachineApi::stage(const schema::MachineSlotsChangeRequest& request, std::stop_token stop, schema::MachineSlotsChangeReply& reply) {
  STEPPE_CO_TRY_VOID(guard());
  const std::string digest = request.digest();
  if (request.remove()) co_return co_await change({"remove", digest}, std::move(stop), reply);
  auto work = [this, digest] { return uploads_.find(digest); };
  STEPPE_CO_TRY(const std::string path, co_await io::run_blocking(loop_, work));
  std::vector<std::string> words{"stage", path};
  if (request.downgrade()) words.push_back("-downgrade");
  const Outcome<> staged = co_await change(std::move(words), std::move(stop), reply);
  co_await forget_uploads(staged.ok() ? 200 : staged.error().http_status(), {digest});
  if (!staged.ok()) co_return staged.error();
  co_return Outcome<>();
}

io::Task<void> MachineApi::forget_uploads(int status, std::vector<std::string> digests) {
  if (status == 409 || status >= 500) co_return;
  auto clean = [this, &digests] {
    for (const std::string& digest : digests) uploads_.remove(digest);
    return true;
  };
  static_cast<void>(co_await io::run_blocking(loop_, clean));
}

io::Task<endpoint::Outcome<>> MachineApi::change(std::vector<std::string> words, std::stop_token stop, schema::MachineSlotsChangeReply& reply) {
  STEPPE_CO_TRY_VOID(guard());
  const std::string verb = words.front();
  if (words.size() > 1 && words[1].empty()) co_return endpoint::bad_request(verb + ": the request names nothing to act on");
  // A word that looks like a flag is none.
  if (words.size() > 1 && words[1].starts_with('-')) co_return endpoint::bad_request(std::format("{}: \"{}\" is neither a version nor a digest", verb, words[1]));
  words.insert(words.begin(), "slots");
  co_return co_await run_node(std::move(words), std::move(stop), reply);
}

io::Task<endpoint::Outcome<>> MachineApi::run_node(std::vector<std::string> words, std::stop_token stop, schema::MachineSlotsChangeReply& reply) {
  const std::string what = join(words, " ");
  STEPPE_CO_TRY(const std::string text, co_await node_.run(std::move(words), std::move(stop)));
  STEPPE_CO_TRY_VOID(read_reply(text, reply));
  logger_.info("the machine is changed", {{"by", what}, {"summary", reply.summary()}});
  if (on_change) on_change();
  co_return Outcome<>();
}

io::Task<endpoint::Outcome<>> MachineApi::install(const schema::MachineInstallRequest& request, std::stop_token stop, schema::MachineSlotsChangeReply& reply) {
  STEPPE_CO_TRY_VOID(guard());
  const std::string& disk = request.disk();
  // Also keeps what looks like an option from being one.
  if (!disk.starts_with("/dev/") || disk.contains("..")) co_return endpoint::bad_request(std::format("install: \"{}\" is no disk: expected its path, such as /dev/sda (GET /v1/machine/disks lists them)", disk));
  auto check = [root = options_.root + "/"] { return check_starts_without_state(root); };
  STEPPE_CO_TRY_VOID(co_await io::run_blocking(loop_, check));
  std::vector<std::string> words{"install", disk};
  if (request.wipe()) words.push_back("-wipe");
  if (request.encrypt()) words.push_back("-encrypt");
  if (request.network_first()) words.push_back("-network-first");
  const std::vector<std::string> options{"-image", "-loader"}, digests{request.image(), request.loader()};
  for (size_t i = 0; i < digests.size(); ++i) {
    if (digests[i].empty()) continue;
    auto work = [this, &digests, i] { return uploads_.find(digests[i]); };
    STEPPE_CO_TRY(const std::string path, co_await io::run_blocking(loop_, work));
    words.push_back(options[i]);
    words.push_back(path);
  }
  const Outcome<> installed = co_await run_node(std::move(words), std::move(stop), reply);
  co_await forget_uploads(installed.ok() ? 200 : installed.error().http_status(), digests);
  if (!installed.ok()) co_return installed.error();
  co_return Outcome<>();
}

io::Task<endpoint::Outcome<>> MachineApi::wipe(const schema::MachineWipeRequest& request, std::stop_token stop, schema::MachineSlotsChangeReply& reply) {
  STEPPE_CO_TRY_VOID(guard());
  auto check = [root = options_.root + "/"] { return check_starts_without_state(root); };
  if (request.keep_config() && !request.cancel()) STEPPE_CO_TRY_VOID(co_await io::run_blocking(loop_, check));
  std::vector<std::string> words{"reset"};
  if (request.keep_config()) words.push_back("-keep-config");
  if (request.cancel()) words.push_back("-cancel");
  co_return co_await run_node(std::move(words), std::move(stop), reply);
}

io::Task<endpoint::Outcome<>> MachineApi::repair(const schema::MachineEndRequest& request, const Call& call, schema::MachineEndReply& reply) {
  STEPPE_CO_TRY_VOID(guard());
  std::vector<std::string> words{"repair"};
  schema::MachineSlotsChangeReply marked;
  STEPPE_CO_TRY_VOID(co_await run_node(std::move(words), call.deadline().stop, marked));

  schema::MachineEndRequest reboot = request;
  if (reboot.reason().empty()) reboot.set_reason("for a repair");
  STEPPE_CO_TRY_VOID(co_await end(control::Ending::kReboot, reboot, call, reply));
  reply.set_summary(marked.summary());
  co_return Outcome<>();
}

// On ordinary hosts too, since their disks wear out as well.
io::Task<endpoint::Outcome<>> MachineApi::disks(const Call& call, schema::MachineDisksReply& reply) {
  auto work = [root = options_.root]() -> Result<schema::MachineDisksReply> {
    schema::MachineDisksReply found;
    STEPPE_TRY_VOID(MachineView(root).disks(found));
    return found;
  };
  STEPPE_CO_TRY(reply, co_await disk_guard_.run(std::move(work), io::Deadline::in(loop_, kDisksLimit, call.deadline().stop)));
  co_return Outcome<>();
}

io::Task<endpoint::Outcome<>> MachineApi::set_time(const schema::MachineSetTimeRequest& request, const Call& call, schema::MachineTimeReply& reply) {
  STEPPE_CO_TRY_VOID(guard());
  constexpr int64_t kMostAhead = int64_t{30} * 365 * 86'400;
  const int64_t since_build = request.now() / 1'000'000'000 - view_.built_unix_s().value_or(0);
  if (since_build < 0 || since_build > kMostAhead) co_return endpoint::bad_request("Now: expected a time after the image was built, and within 30 years of that");

  const Duration off(request.now() - loop_.wall().unix_ns);
  if (Result<> set = kernel::set_clock(off, std::chrono::seconds(1)); !set.ok()) co_return Failure(std::move(set).error());
  logger_.warn("the clock was set", {{"by", call.identity().name()}, {"off_by", format_duration(off)}});
  co_return co_await look<schema::MachineTimeReply>([this, now = loop_.wall().unix_ns](auto& into) { return view_.time(now, into); }, reply);
}

// On ordinary hosts too.
io::Task<endpoint::Outcome<>> MachineApi::tell_time(schema::ClusterTimeReply& reply) {
  reply.set_now(loop_.wall().unix_ns);
  reply.set_synchronized(kernel::clock_is_kept());
  co_return Outcome<>();
}

io::Task<endpoint::Outcome<>> MachineApi::refuse_kexec() {
  STEPPE_CO_TRY_VOID(guard());
  co_return Failure(501, Code::kUnsupported, "kexec is not offered: the kernel would check its own signature and not that of the whole image, so anything could be started that way; reboot goes through firmware");
}

io::Task<endpoint::Outcome<>> MachineApi::config_get(schema::MachineConfigReply& reply) {
  STEPPE_CO_TRY_VOID(guard());
  auto work = [root = options_.root + "/"] { return machine::read_applied(root); };
  Result<std::optional<machine::AppliedDocument>> found = co_await io::run_blocking(loop_, work);
  if (!found.ok()) co_return Failure(std::move(found).error());
  if (!*found) co_return Failure(404, Code::kNotFound, "no configuration was applied to this machine: what it has comes from other sources (its ESP, the kernel's arguments, the firmware, the network, profiles); `machine config get -origins` shows it");
  reply.set_text(without_secrets(**found));
  reply.set_revision(endpoint::revision_of(reply.text()));
  reply.set_stored((*found)->shown);
  reply.set_kept((*found)->stays);
  co_return Outcome<>();
}

io::Task<endpoint::Outcome<>> MachineApi::config_origins(schema::MachineConfigReply& reply) {
  STEPPE_CO_TRY_VOID(guard());
  auto work = [root = options_.root + "/"] { return ProfileStore(root).show_origins(); };
  STEPPE_CO_TRY(*reply.mutable_text(), co_await io::run_blocking(loop_, work));
  co_return Outcome<>();
}

// The network, time servers and keys of a document count once steppe-node reads it again.
io::Task<Result<>> MachineApi::tell_machine_service() {
  auto work = [path = options_.control]() -> Result<> {
    // Asked again once the process is held: a pid that PID 1 still names then is this one.
    kernel::Process held;
    for (int pid = 0;;) {
      STEPPE_TRY(const control::Reply state, control::ask({.verb = control::Verb::kState}, kAskLimit, path));
      const auto services = std::span(state.services).first(state.count);
      const auto service = std::ranges::find_if(services, [](const control::Service& one) { return one.name.view() == kMachineService; });
      if (service == services.end() || service->pid == 0) return {Code::kUnavailable, "PID 1 runs no service \"machine\" now"};
      if (held.valid() && service->pid == pid) return held.signal(SIGHUP);
      if (held.valid()) return {Code::kUnavailable, "the service \"machine\" is being started again"};
      pid = service->pid;
      STEPPE_TRY(held, kernel::Process::open(pid));
    }
  };
  co_return co_await io::run_blocking(loop_, work);
}

io::Task<endpoint::Outcome<>> MachineApi::config_apply(const schema::MachineConfigApplyRequest& request, const Call& call, schema::MachineConfigApplyReply& reply) {
  STEPPE_CO_TRY_VOID(guard());
  if (request.data().empty()) co_return endpoint::bad_request("Request body is empty: expected the machine's configuration, the whole document");
  ConfigChange change;
  bool is_outdated = false;
  auto work = [&change, &is_outdated, &request, &reply, standard = witness_.standard(), root = options_.root + "/"]() -> Result<machine::AppliedDocument> {
    STEPPE_TRY([[maybe_unused]] const kernel::Fd lock, machine::lock_config(root));
    STEPPE_TRY(const std::optional<machine::AppliedDocument> last, machine::read_applied(root));
    is_outdated = request.has_cas() && request.cas() != (last ? endpoint::revision_of(without_secrets(*last)) : 0);
    if (is_outdated) return endpoint::edit_conflict("machine's configuration", request.cas());

    ConfigBefore before{last ? std::optional(last->text) : std::nullopt, document_at(root + "run/steppe/" + std::string(machine::kStartedName)), document_at(root + "efi/steppe.hcl")};
    if (auto interfaces = device::enumerate_interfaces(); interfaces.ok()) before.interfaces = *std::move(interfaces);
    before.has_file = [&root](const std::string& path) { return ::access((root + path).c_str(), F_OK) == 0; };
    STEPPE_TRY(const std::string sent, machine::restore_secret_settings(request.data(), before.applied.value_or("")));
    STEPPE_TRY(change, plan_config_change(before, sent));  // its findings quote lines: first without the secret files

    hcl::Diagnostics ignored;
    STEPPE_TRY(const std::string text, machine::restore_secrets(sent, machine::read_machine_config("config", before.applied.value_or(""), ignored).files));
    if (text != sent) {
      STEPPE_TRY(change, plan_config_change(before, text));
    }

    STEPPE_TRY_VOID(ProfileStore(root).check_own_document(text));
    STEPPE_TRY(const machine::ConfigTrial trial, trial_for(standard, change, request.deadline()));
    STEPPE_TRY(machine::AppliedDocument applied, machine::apply_on_trial(root, text, trial));
    if (machine::read_trial(root)) reply.set_trial(machine::describe_trial(root));
    return applied;
  };
  Result<machine::AppliedDocument> kept = co_await io::run_blocking(loop_, work);
  if (is_outdated) co_return Failure(409, Code::kExists, kept.error().message());
  if (!kept.ok()) co_return Failure(std::move(kept).error());
  witness_.document_applied();
  if (on_change) on_change();  // The document may ask for other extensions.
  // Also when nothing changes: the last time it may not have heard.
  if (const Result<> told = co_await tell_machine_service(); !told.ok()) {
    logger_.warn("the configuration counts from the next start on", {{"error", told.error()}});
    change.need_reboot.insert(change.need_reboot.end(), change.live.begin(), change.live.end());
    change.live.clear();
  }
  logger_.info("a configuration was applied", {{"by", call.identity().name()}, {"live", join(change.live, " ")}, {"need_reboot", join(change.need_reboot, " ")}});
  reply.set_stored(kept->shown);
  reply.set_kept(kept->stays);
  reply.mutable_live()->Assign(change.live.begin(), change.live.end());
  reply.mutable_need_reboot()->Assign(change.need_reboot.begin(), change.need_reboot.end());
  std::string summary = change.live.empty() && change.need_reboot.empty() ? "nothing changes" : change.need_reboot.empty() ? "it counts from now on" : "a reboot is needed for: " + join(change.need_reboot, ", ");
  for (const std::string& why : change.idle) summary += "; " + why;
  if (!kept->stays) summary += "; it is kept in memory alone, until the machine goes down";
  reply.set_summary(std::move(summary));
  co_return Outcome<>();
}

io::Task<bool> MachineApi::going_down() {
  if (!appliance_) co_return false;
  const Result<control::Reply> state = co_await ask({.verb = control::Verb::kState});
  if (!state.ok()) co_return false;
  // PID 1 asks a service to stop only then.
  co_return std::ranges::any_of(std::span(state->services).first(state->count), [](const control::Service& one) { return one.pid == getpid() && one.state == control::ServiceState::kStopping; });
}

io::Task<bool> MachineApi::note_untried(std::stop_token stop) {
  schema::MachineSlotsReply all;
  (void)co_await slots(std::move(stop), all);
  const auto running = std::ranges::find_if(all.slots(), &schema::MachineSlot::running);
  if (running == all.slots().end()) co_return false;

  co_return co_await io::run_blocking(loop_, [&] { return set_untried_image(options_.directory, running->digest()).ok(); });
}

io::Task<bool> MachineApi::bless(std::stop_token stop) {
  (void)co_await io::run_blocking(loop_, [this] { return set_untried_image(options_.directory, ""); });

  schema::MachineSlotsChangeReply reply;
  const Outcome<> done = co_await change({"bless"}, std::move(stop), reply);
  if (!done.ok()) logger_.error("the image on trial cannot be blessed", {{"error", done.error().message()}});
  co_return done.ok();
}

io::Task<void> MachineApi::watch_trial(std::function<std::optional<bool>()> heartbeating, std::stop_token stop) {
  if (!appliance_) co_return;
  const std::string marker = options_.directory;
  auto had = [marker] {
    Result<kernel::Beneath> directory = kernel::Beneath::at(marker);
    return directory.ok() && directory->stat(kHadHeartbeats).ok();
  };
  const bool had_heartbeats = co_await io::run_blocking(loop_, had);
  bool remembered = had_heartbeats || !heartbeating().has_value(), trial = true;
  TrialJudge judge;
  const MonoTime began = loop_.now();
  bool noted = false;
  std::string said;
  while ((trial || !remembered) && (co_await io::sleep_for(loop_, kLookAgain, stop)).ok()) {
    TrialFacts facts{.heartbeating = heartbeating(), .had_heartbeats = had_heartbeats};
    if (facts.heartbeating.value_or(false) && !remembered) {
      auto remember = [marker]() -> Result<> {
        const size_t slash = marker.rfind('/');
        STEPPE_TRY(const kernel::Beneath parent, kernel::Beneath::at(marker.substr(0, slash)));
        STEPPE_TRY_VOID(parent.make_directories(marker.substr(slash + 1), 0700));
        STEPPE_TRY(const kernel::Beneath directory, kernel::Beneath::at(marker));
        return directory.write(kHadHeartbeats, {}, 0600, kernel::Beneath::Sync::kYes);
      };
      remembered = (co_await io::run_blocking(loop_, remember)).ok();
    }
    if (!trial) continue;
    const Result<control::Reply> state = co_await ask({.verb = control::Verb::kState});
    if (!state.ok()) continue;
    trial = state->trial;
    if (!trial) continue;
    auto look_at = [this] { return view_.state_is_kept(); };
    const Result<bool> kept = co_await io::run_blocking(loop_, look_at);
    facts.state_kept = kept.ok() && *kept;
    const auto built = view_.built_unix_s();
    facts.clock_sane = built && loop_.wall().unix_ns / 1'000'000'000 >= *built;
    const std::string missing(what_is_missing(facts).value_or(""));
    if (missing != said && !missing.empty()) logger_.warn("the image on trial is not blessed yet", {{"reason", missing}, {"reboot_in_s", state->trial_left_s}});
    said = missing;
    if (edge && !noted && lacks_only_link(facts, loop_.now() - began)) noted = co_await note_untried(stop);
    if (!judge.bless_now(loop_.now(), facts)) continue;
    trial = !co_await bless(stop);
    if (trial && !(co_await io::sleep_for(loop_, kAskAgain, stop)).ok()) co_return;
  }
}

}  // namespace steppe::machine_api
