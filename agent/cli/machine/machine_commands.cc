#include <fcntl.h>

#include <algorithm>
#include <format>
#include <span>

#include "agent/cli/alloc/exec_session.h"
#include "agent/cli/core/input_file.h"
#include "agent/cli/core/node_lookup.h"
#include "agent/cli/machine/commands.h"
#include "agent/cli/core/local_file.h"
#include "agent/cli/core/show.h"
#include "agent/cli/machine/volumes_at_stake.h"
#include "agent/cli/rented/rescue_install.h"
#include "agent/schema/codec.h"
#include "agent/schema/machine.pb.h"
#include "agent/schema/rpc.pb.h"
#include "init/base/ids.h"
#include "init/base/text.h"
#include "init/io/wait.h"
#include "init/json/writer.h"
#include "init/machine/machine_config.h"
#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/file_access.h"
#include "init/sys/kernel/host_file.h"
#include "init/upgrade/extension/record.h"

namespace steppe::cli {

namespace {

std::string yes_no(bool value) { return value ? "yes" : "no"; }
std::string seconds_text(int64_t seconds) { return format_duration(std::chrono::seconds(seconds)); }

std::string slot_note(const schema::MachineSlot& slot, const schema::MachineSlotsReply& all) {
  std::vector<std::string> notes;
  if (slot.running()) notes.emplace_back("running");
  if (slot.next()) notes.emplace_back("next start");
  if (std::ranges::find(all.refused(), slot.digest()) != all.refused().end()) notes.emplace_back("refused");
  if (!slot.note().empty()) notes.push_back(slot.note());
  return join(notes, ", ");
}

// ---- What each reply looks like to people

void print(Ui& ui, const schema::MachineInfoReply& reply) {
  std::vector<Row> rows{{"Name", reply.name()}, {"Image", reply.version().empty() ? "unknown (started with an initrd of its own)" : std::format("{} ({})", reply.version(), reply.arch())}};
  rows.push_back({"Security Version", std::to_string(reply.security_version())});
  rows.push_back({"Build", std::format("{} of {}", reply.build_id().substr(0, 16), date(reply.built_unix_s() * 1'000'000'000))});
  rows.push_back({"Trial", reply.trial() ? std::format("yes: reboots in {} unless it is blessed", seconds_text(reply.trial_left_s())) : "no"});
  rows.push_back({"Kernel", reply.kernel()});
  rows.push_back({"Up", seconds_text(reply.uptime_s())});
  rows.push_back({"Processors", std::to_string(reply.processors())});
  rows.push_back({"Memory", std::format("{} of {} available", size_text(reply.memory_available()), size_text(reply.memory_total()))});
  for (const schema::MachineUplink& uplink : reply.uplinks()) {
    const char* state = uplink.in_use() ? "in use" : uplink.usable() ? "not in use" : "no carrier or no default route";
    rows.push_back({"Uplink", std::format("{}: {}{}", printable(uplink.name()), state, uplink.metered() ? ", metered" : "")});
  }
  if (!reply.configuration().empty()) rows.push_back({"Configuration", printable(reply.configuration())});
  for (const std::string& problem : reply.problems()) rows.push_back({"Problem", printable(problem)});
  if (!reply.last_end().empty()) rows.push_back({"Last End", reply.last_end()});
  for (const schema::MachineRepair& repair : reply.repairs()) {
    rows.push_back({"Last Repair", printable(std::format("/{} on {}: {}", repair.partition(), repair.device(), repair.result()))});
    for (const std::string& line : repair.lines()) rows.push_back({"Last Repair", printable("  " + line)});
  }
  if (!reply.reset().empty()) rows.push_back({"Next Start", std::format("a reset makes {} (machine wipe -cancel takes it back)", reply.reset())});
  ui.line(key_values(rows));
}

void print(Ui& ui, const schema::MachineDmesgReply& reply) {
  for (const schema::MachineLogLine& line : reply.lines())
    ui.line(std::format("[{:5}.{:06}] {}", line.since_boot_us() / 1'000'000, line.since_boot_us() % 1'000'000, printable(line.text())));
}

void print(Ui& ui, const schema::MachineLogsReply& reply) {
  for (const std::string& line : reply.lines()) ui.line(printable(line));
}

void print(Ui& ui, const schema::MachineServicesReply& reply) {
  std::vector<Row> rows{{"Service", "State", "PID", "Crashes", "Last End", "Status"}};
  for (const schema::MachineService& service : reply.services())
    rows.push_back({service.name(), service.state(), service.pid() == 0 ? "" : std::to_string(service.pid()), std::to_string(service.crashes()), service.last_end(), service.status()});
  ui.line(table(rows));
}

void print(Ui& ui, const schema::MachineDisksReply& reply) {
  std::vector<Row> rows{{"Name", "Size", "Label", "Mounted On", "Model", "Serial", "Removable", "Health", "Wear", "Temperature"}};
  for (const schema::MachineDisk& disk : reply.disks()) {
    rows.push_back({disk.name(), size_text(disk.size()), "", "", disk.model(), disk.serial(), yes_no(disk.removable()), disk.health(),
                    disk.has_wear_percent() ? std::format("{}%", disk.wear_percent()) : "", disk.has_temperature_c() ? std::format("{} C", disk.temperature_c()) : ""});
    for (const schema::MachinePartition& part : disk.partitions()) rows.push_back({"  " + part.name(), size_text(part.size()), part.label(), part.mounted_on(), "", "", "", "", "", ""});
  }
  ui.line(rows.size() == 1 ? "No disks" : table(rows));
}

void print(Ui& ui, const schema::MachineMountsReply& reply) {
  std::vector<Row> rows{{"Target", "Source", "Type", "Size", "Available", "Options"}};
  for (const schema::MachineMount& mount : reply.mounts())
    rows.push_back({mount.target(), mount.source(), mount.type(), mount.size() == 0 ? "" : size_text(mount.size()), mount.size() == 0 ? "" : size_text(mount.available()), mount.options()});
  ui.line(table(rows));
}

void print(Ui& ui, const schema::MachineProcessesReply& reply) {
  std::vector<Row> rows{{"PID", "Parent", "User", "State", "Memory", "CPU", "Threads", "Cgroup", "Name"}};
  for (const schema::MachineProcess& process : reply.processes())
    rows.push_back({std::to_string(process.pid()), std::to_string(process.parent()), std::to_string(process.user()), process.state(), size_text(process.memory()),
                    format_duration(std::chrono::milliseconds(process.cpu_ms())), std::to_string(process.threads()), process.cgroup(), process.name()});
  ui.line(table(rows));
  if (reply.truncated()) ui.warn("There are more processes than are shown.");
}

void print(Ui& ui, const schema::MachineTimeReply& reply) {
  std::vector<Row> rows{{"Now", date(reply.now())}, {"Up", seconds_text(reply.uptime_s())}, {"Synchronized", yes_no(reply.synchronized())}};
  rows.push_back({"Estimated Error", format_duration(std::chrono::microseconds(reply.estimated_error_us()))});
  rows.push_back({"Frequency", std::format("{:+.3f} ppm", reply.frequency_ppm())});
  if (reply.older_than_image()) rows.push_back({"Problem", "the clock is before the image's build"});
  ui.line(key_values(rows));
}

void print(Ui& ui, const schema::MachineSlotsReply& reply) {
  std::vector<Row> rows{{"Version", "State", "Tries Left", "Size", "Digest", "File", "Note"}};
  for (const schema::MachineSlot& slot : reply.slots())
    rows.push_back({slot.version(), slot.state(), std::to_string(slot.tries_left()), size_text(slot.size()), slot.digest().substr(0, 16), slot.file(), slot_note(slot, reply)});
  ui.line(rows.size() == 1 ? "No slots" : table(rows));
  ui.line();
  ui.line(key_values({{"Trial", yes_no(reply.trial())}, {"Security Floor", std::to_string(reply.security_floor())}, {"Refused", std::to_string(reply.refused_size())}, {"Free", size_text(reply.free_bytes())}}));
}

// ---- Reads

// GET /v1/machine/<what>, shown to people or as JSON.
template <class Reply>
io::Task<int> show(Context& context, const Flags& flags, std::string what) {
  if (!flags.words().empty()) co_return usage(context, "This command takes no arguments");
  http::Query query;
  if (flags.given("n")) {
    Result<int64_t> lines = flags.count("n", 0);
    if (!lines.ok()) co_return usage(context, lines.error().message());
    query.add("lines", std::to_string(*lines));
  }
  Reply reply;
  Result<> got = co_await context.get_into("/v1/machine/" + what, std::move(query), &reply);
  if (!got.ok()) co_return fail(context, "querying the machine", got.error());
  if (flags.on("json")) co_return print_json(context, reply);
  print(context.ui(), reply);
  co_return 0;
}

// The API shows the log's end: what is new in it since the last look is printed.
io::Task<int> follow_logs(Context& context, const Flags& flags) {
  static constexpr int64_t kUsualLines = 200, kMostBetweenLooks = 1'000;
  if (!flags.words().empty()) co_return usage(context, "This command takes no arguments");
  if (flags.on("json")) co_return usage(context, "-f prints lines: leave out -json");
  const Result<int64_t> lines = flags.count("n", kUsualLines);
  if (!lines.ok()) co_return usage(context, lines.error().message());
  std::vector<std::string> before;
  while (true) {
    http::Query query;
    query.add("lines", std::to_string(std::max(*lines, kMostBetweenLooks)));
    schema::MachineLogsReply reply;
    Result<> got = co_await context.get_into("/v1/machine/logs", std::move(query), &reply);
    if (!got.ok()) co_return fail(context, "querying the machine", got.error());
    std::vector<std::string> now(reply.lines().begin(), reply.lines().end());
    const size_t known = before.empty() ? now.size() - std::min(now.size(), static_cast<size_t>(*lines)) : lines_known(before, now);
    for (const std::string& line : std::span(now).subspan(known)) context.ui().line(printable(line));
    before = std::move(now);
    static_cast<void>(co_await io::sleep_for(context.loop(), std::chrono::milliseconds(500), {}));
  }
}

// ---- Changes

io::Task<int> set_time(Context& context, const Flags& flags) {
  const Result<WallTime> wanted = flags.text("set") == "now" ? Result<WallTime>(context.loop().wall()) : parse_rfc3339(flags.text("set"));
  if (!wanted.ok() || !flags.words().empty()) co_return usage(context, "-set takes now, or a time such as 2027-01-31T12:00:00Z");

  schema::MachineSetTimeRequest request;
  request.set_now(wanted->unix_ns);
  schema::MachineTimeReply reply;
  const Result<> done = co_await context.put_into("/v1/machine/time", {}, request, &reply);
  if (!done.ok()) co_return fail(context, "setting the clock", done.error());
  if (flags.on("json")) co_return print_json(context, reply);
  print(context.ui(), reply);
  co_return 0;
}

using SlotsChange = schema::MachineSlotsChangeRequest;
using End = schema::MachineEndRequest;

// A verb that is a PUT of one small message. `argument`: the one word that the command takes, and where that goes.
template <class Request>
struct Change {
  const char *verb, *doing;
  const char* argument = nullptr;
  void (*set)(Request& request, const std::string& word) = nullptr;
  void (*read_flags)(Request& request, const Flags& flags) = nullptr;
};

constexpr auto kWithDowngrade = [](SlotsChange& request, const Flags& flags) { request.set_downgrade(flags.on("downgrade")); };
constexpr auto kWithReason = [](End& request, const Flags& flags) { request.set_reason(flags.text("reason")); };

constexpr Change<End> kRebootVerb{"reboot", "taking the machine down", nullptr, nullptr, kWithReason}, kPoweroffVerb{"poweroff", "taking the machine down", nullptr, nullptr, kWithReason},
    kColdStartVerb{"cold-start", "taking the machine down", nullptr, nullptr, kWithReason},
    kKexecVerb{"kexec", "taking the machine down", nullptr, nullptr, kWithReason};
constexpr Change<SlotsChange> kBlessVerb{"bless", "blessing the image"}, kRevertVerb{"revert", "going back"},
    kTryVerb{"try", "trying the version", "version", [](SlotsChange& request, const std::string& word) { request.set_version(word); }, kWithDowngrade},
    kForgiveVerb{"forgive", "forgiving the image", "digest", [](SlotsChange& request, const std::string& word) { request.set_digest(word); }};
constexpr Change<schema::MachineInstallRequest> kInstallVerb{"install", "installing the machine", "disk", [](schema::MachineInstallRequest& request, const std::string& word) { request.set_disk(word); },
                                                         [](schema::MachineInstallRequest& request, const Flags& flags) {
                                                           request.set_wipe(flags.on("wipe"));
                                                           request.set_encrypt(flags.on("encrypt"));
                                                           request.set_network_first(flags.on("network-first"));
                                                         }};
constexpr Change<schema::MachineWipeRequest> kWipeVerb{"wipe", "resetting the machine", nullptr, nullptr,
                                                   [](schema::MachineWipeRequest& request, const Flags& flags) {
                                                     request.set_keep_config(flags.on("keep-config"));
                                                     request.set_cancel(flags.on("cancel"));
                                                   }};

// Sends it and says what came of it.
template <class Request>
io::Task<int> put(Context& context, std::string verb, std::string doing, Request request) {
  schema::MachineSlotsChangeReply reply;  // whose summary every reply has
  Result<> done = co_await context.put_into("/v1/machine/" + verb, {}, request, &reply);
  if (!done.ok()) co_return fail(context, doing, done.error());
  context.ui().line(reply.summary());
  if constexpr (std::is_same_v<Request, schema::MachineInstallRequest>) {
    // An older machine ignores the request's field.
    if (request.encrypt() && reply.recovery_key().empty()) {
      co_return fail(context, doing, Error(Code::kUnsupported, "the disk is NOT encrypted: start the machine from a newer image and install again with -wipe"));
    }
    if (request.encrypt()) {
      context.ui().line("Recovery key: " + reply.recovery_key());
      context.ui().line("Store it away from the machine. It is not shown again, and only it opens the disk without this machine's TPM.");
    }
  }
  const char* next = verb == "install" ? "The machine starts from there once the medium that it was started from is out" : "It takes effect at the next start";
  if (!reply.reboot().empty()) context.ui().line(std::format("{}: {} machine reboot", next, context.program()));
  co_return 0;
}

template <class Request>
io::Task<int> change(Context& context, const Flags& flags, const Change<Request>& what) {
  if (flags.words().size() != (what.argument ? 1 : 0)) {
    co_return usage(context, what.argument ? std::format("This command takes one argument: <{}>", what.argument) : "This command takes no arguments");
  }
  Request request;
  if (what.argument) what.set(request, flags.words()[0]);
  if (what.read_flags) what.read_flags(request, flags);
  co_return co_await put(context, what.verb, what.doing, std::move(request));
}

Result<bool> is_extension(const kernel::Fd& file) {
  std::string head(64, '\0');
  STEPPE_TRY(const size_t got, kernel::read_at(file, 0, std::as_writable_bytes(std::span(head))));
  return extension::looks_like_extension(as_bytes(head).first(got));
}

constexpr const char* kMachineUploads = "/v1/machine/upload/";

bool is_link(std::string_view word) { return word.starts_with("http://") || word.starts_with("https://"); }

// The machine fetches it by itself. Gives its digest.
io::Task<Result<std::string>> fetch(Context& context, std::string url, std::string digest) {
  http::Query query;
  query.add("url", url);
  STEPPE_CO_TRY_VOID(co_await context.request("PUT", kMachineUploads + digest, std::move(query), {}));
  co_return digest;
}

io::Task<int> take(Context& context, const Flags& flags, std::string what, std::string digest) {
  SlotsChange request;
  request.set_digest(std::move(digest));
  request.set_downgrade(flags.on("downgrade"));
  co_return co_await put(context, "stage", "staging the " + what, std::move(request));
}

// Sends the file, or has it fetched, and has the machine take it. `what` it is called: "image".
io::Task<int> stage(Context& context, const Flags& flags, std::string what) {
  if (flags.words().size() != 1) co_return usage(context, "This command takes one argument: <path>");
  const std::string path = flags.words()[0];
  if (is_link(path) != flags.given("sha256")) co_return usage(context, "-sha256 is for a URL, which needs it");
  if (is_link(path)) {
    Result<std::string> fetched = co_await fetch(context, path, lower(flags.text("sha256")));
    if (!fetched.ok()) co_return fail(context, "having the machine fetch the " + what, fetched.error());
    co_return co_await take(context, flags, what, *fetched);
  }
  Result<LocalFile> file = open_local(path);
  if (!file.ok()) co_return fail(context, "reading the " + what, file.error());
  Result<bool> fits = is_extension(file->file);
  if (fits.ok() && what == "extension" && !*fits) fits = Error(Code::kInvalid, path + " is no extension's file: steppe-image makes them, as NAME.ext");
  if (!fits.ok()) co_return fail(context, "reading the " + what, fits.error());
  Result<> sent = co_await upload_file(context, kMachineUploads, *file);
  if (!sent.ok()) co_return fail(context, "uploading the " + what, sent.error());
  co_return co_await take(context, flags, what, file->digest);
}

}  // namespace

io::Task<int> machine_info(Context& context, const Flags& flags) { return show<schema::MachineInfoReply>(context, flags, "info"); }
io::Task<int> machine_dmesg(Context& context, const Flags& flags) { return show<schema::MachineDmesgReply>(context, flags, "dmesg"); }
io::Task<int> machine_logs(Context& context, const Flags& flags) { return flags.on("f") ? follow_logs(context, flags) : show<schema::MachineLogsReply>(context, flags, "logs"); }
io::Task<int> machine_services(Context& context, const Flags& flags) { return show<schema::MachineServicesReply>(context, flags, "services"); }
io::Task<int> machine_disks(Context& context, const Flags& flags) { return show<schema::MachineDisksReply>(context, flags, "disks"); }
io::Task<int> machine_mounts(Context& context, const Flags& flags) { return show<schema::MachineMountsReply>(context, flags, "mounts"); }
io::Task<int> machine_processes(Context& context, const Flags& flags) { return show<schema::MachineProcessesReply>(context, flags, "processes"); }
io::Task<int> machine_time(Context& context, const Flags& flags) { return flags.given("set") ? set_time(context, flags) : show<schema::MachineTimeReply>(context, flags, "time"); }
io::Task<int> machine_slots(Context& context, const Flags& flags) { return show<schema::MachineSlotsReply>(context, flags, "slots"); }

io::Task<int> machine_reboot(Context& context, const Flags& flags) { return change(context, flags, flags.on("cold") ? kColdStartVerb : kRebootVerb); }
io::Task<int> machine_poweroff(Context& context, const Flags& flags) { return change(context, flags, kPoweroffVerb); }
io::Task<int> machine_kexec(Context& context, const Flags& flags) { return change(context, flags, kKexecVerb); }
io::Task<int> machine_bless(Context& context, const Flags& flags) { return change(context, flags, kBlessVerb); }
io::Task<int> machine_revert(Context& context, const Flags& flags) { return change(context, flags, kRevertVerb); }
io::Task<int> machine_try(Context& context, const Flags& flags) { return change(context, flags, kTryVerb); }
io::Task<int> machine_forgive(Context& context, const Flags& flags) { return change(context, flags, kForgiveVerb); }

// A machine that was started over the network has neither the image's file nor a boot loader: both are sent.
io::Task<int> machine_install(Context& context, const Flags& flags) {
  if (rented::installs_this_computer(flags)) co_return co_await rented::install_this_computer(context, flags);

  const Result<VolumesAtStake> volumes = co_await volumes_at_stake(context, flags);
  if (volumes.ok() && !volumes->own.empty() && flags.words().size() == 1) {
    context.ui().error("The installed machine starts without these volumes. With -wipe, those on that disk are erased:\n" + volumes->own);
    const Result<bool> sure = flags.on("yes") ? Result<bool>(true) : co_await confirm(context, "Install all the same?");
    if (!sure.ok() || !*sure) co_return usage(context, "Nothing was installed. -yes installs without asking.");
  }
  const std::string image_path = flags.text("image");
  if (image_path.empty() || flags.words().size() != 1) co_return co_await change(context, flags, kInstallVerb);
  const std::string beside = image_path.substr(0, image_path.size() - (image_path.ends_with(".efi") ? 4 : 0)) + ".loader";
  Result<LocalFile> image = open_local(image_path);
  if (!image.ok()) co_return fail(context, "reading the image", image.error());
  Result<LocalFile> loader = open_local(flags.text("loader", beside));
  if (!loader.ok()) co_return fail(context, "reading the boot loader (`steppe-image build -netboot` writes it beside the image; -loader names another)", loader.error());
  Result<> sent = co_await upload_file(context, kMachineUploads, *loader, image->digest);
  if (sent.ok()) sent = co_await upload_file(context, kMachineUploads, *image, loader->digest);
  if (!sent.ok()) co_return fail(context, "uploading the image", sent.error());
  schema::MachineInstallRequest request;
  request.set_disk(flags.words()[0]);
  kInstallVerb.read_flags(request, flags);
  request.set_image(image->digest);
  request.set_loader(loader->digest);
  co_return co_await put(context, "install", "installing the machine", std::move(request));
}
io::Task<int> machine_wipe(Context& context, const Flags& flags) {
  if (flags.words().empty() && !flags.on("cancel")) {
    const Result<VolumesAtStake> volumes = co_await volumes_at_stake(context, flags);
    if (!volumes.ok() && !flags.on("yes")) context.ui().error("The machine's volumes cannot be listed: " + volumes.error().message());
    if (volumes.ok() && !volumes->own.empty()) context.ui().error("A wipe erases these volumes:\n" + volumes->own);
    if (volumes.ok() && !volumes->elsewhere.empty()) context.ui().error("It leaves these as they are:\n" + volumes->elsewhere);
  }
  if (flags.words().empty() && !flags.on("yes") && !flags.on("cancel")) {
    const Result<bool> sure = co_await confirm(context, std::format("The next start removes all jobs and data of this machine{}. Are you sure?", flags.on("keep-config") ? "" : ", and the configuration that was applied to it"));
    if (!sure.ok()) co_return usage(context, std::format("Nothing was wiped: {}. Write -yes.", sure.error().message()));
    if (!*sure) {
      context.ui().line("Cancelling machine wipe");
      co_return 0;
    }
  }
  co_return co_await change(context, flags, kWipeVerb);
}

io::Task<int> machine_stage(Context& context, const Flags& flags) { return stage(context, flags, "image"); }
io::Task<int> machine_extension_add(Context& context, const Flags& flags) { return stage(context, flags, "extension"); }

io::Task<int> machine_extension_list(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return usage(context, "This command takes no arguments");
  schema::MachineSlotsReply reply;
  Result<> got = co_await context.get_into("/v1/machine/slots", {}, &reply);
  if (!got.ok()) co_return fail(context, "querying the machine", got.error());
  if (flags.on("json")) co_return print_json(context, reply, "extensions");
  std::vector<Row> rows{{"Name", "Version", "State", "Size", "Digest", "Kernel", "Needed By"}};
  for (const schema::MachineExtension& one : reply.extensions())
    rows.push_back({one.name(), one.version(), one.state(), size_text(one.size()), one.digest().substr(0, 16), one.kernel(), join(std::vector<std::string>(one.needed_by().begin(), one.needed_by().end()), ", ")});
  context.ui().line(rows.size() == 1 ? "No extensions" : table(rows));
  co_return 0;
}

io::Task<int> machine_extension_remove(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return usage(context, "This command takes one argument: <extension>");
  SlotsChange request;
  request.set_digest(flags.words()[0]);
  request.set_remove(true);
  co_return co_await put(context, "stage", "removing the extension", std::move(request));
}

io::Task<int> machine_debug(Context& context, const Flags& flags) {
  std::string command;
  json::Writer writer(&command);
  writer.begin_array();
  for (const std::string& word : flags.words()) writer.text(word);
  writer.end_array();

  http::Query query;
  query.add("command", std::move(command));
  return run_session(context, flags, "/v1/machine/debug", std::move(query));
}

// The document as it was applied, byte for byte but for secret files.
io::Task<int> machine_config_get(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return usage(context, "This command takes no arguments");
  schema::MachineConfigReply reply;
  http::Query query;
  if (flags.on("origins")) query.add("origins", "true");
  Result<> got = co_await context.get_into("/v1/machine/config", std::move(query), &reply);
  if (!got.ok()) co_return fail(context, "querying the machine", got.error());
  if (flags.on("origins") && !reply.stored().empty()) context.ui().warn("This machine's image is too old for -origins. This is its applied document:");
  if (flags.on("json")) co_return print_json(context, reply);
  context.ui().document(reply.text());
  co_return 0;
}

io::Task<int> machine_config_apply(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return usage(context, "This command takes one argument: <path>");
  Result<std::string> text = read_source_file(flags.words()[0], Bytes{machine::kMaxConfigBytes});
  if (!text.ok()) co_return fail(context, "reading configuration", text.error());
  http::Query query;
  if (flags.given("deadline")) query.add("deadline", flags.text("deadline"));
  Result<http::Response> answer = co_await context.request("PUT", "/v1/machine/config", std::move(query), *std::move(text));
  if (!answer.ok()) co_return fail(context, "applying the configuration", answer.error());
  schema::MachineConfigApplyReply reply;
  Result<> read = read_answer(answer->body, &reply);
  if (!read.ok()) co_return fail(context, "applying the configuration", read.error());
  if (flags.on("json")) co_return print_json(context, reply);
  context.ui().line(reply.summary());
  if (reply.live_size() > 0) context.ui().line("Counts now: " + join(std::vector<std::string>(reply.live().begin(), reply.live().end()), ", "));
  if (!reply.trial().empty()) context.ui().line(std::format("The configuration is {}", reply.trial()));
  if (reply.need_reboot_size() > 0) context.ui().line(std::format("The rest takes effect at the next start: {} machine reboot", context.program()));
  co_return 0;
}

io::Task<Result<>> aim_at_machine(Context& context, std::string node) {
  STEPPE_CO_TRY(std::string id, co_await node_by_name_or_id(context, std::move(node)));
  context.set_machine(std::move(id));
  co_return Result<>();
}

}  // namespace steppe::cli
