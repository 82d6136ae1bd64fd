#include "init/machine/node/machine_flow.h"

#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <format>

#include "init/base/text.h"
#include "init/control/ask.h"
#include "init/machine/applied_document.h"
#include "init/machine/host/system_files.h"
#include "init/machine/install/late_disk.h"
#include "init/machine/kept_profile.h"
#include "init/machine/network/address_check.h"
#include "init/machine/network/program_output.h"
#include "init/machine/network/wifi.h"
#include "init/machine/node/admission.h"
#include "init/machine/node/agent_restart.h"
#include "init/machine/node/boot_flow.h"
#include "init/machine/node/image_rules.h"
#include "init/machine/node/repair_duties.h"
#include "init/machine/node/typed_network.h"
#include "init/machine/profile_merge.h"
#include "init/sys/kernel/descriptor_io.h"
#include "init/sys/kernel/host_file.h"
#include "init/sys/kernel/program_view.h"
#include "init/upgrade/manifest.h"

namespace steppe::node {
namespace {

using namespace std::chrono_literals;

constexpr Duration kReadyAnyway = 5s;
constexpr Duration kCheckLimit = 3min;      // for the agent's look at its configuration
constexpr Duration kLookLimit = 2min;      // for what the sources at hand link to
constexpr Duration kFirstPause = 1s, kLongestPause = 15s;
constexpr Duration kAskAgain = 1min;       // while the machine waits
constexpr Duration kMaintenancePause = 2s; // before what answers in maintenance mode is started again
constexpr Duration kAskLimit = 5s;         // for PID 1, which answers at once
constexpr const char* kLeasedName = "state/dhcp-hostname";
constexpr size_t kMaxBundle = 4 << 20;
constexpr const char* kOnlyWithin = "only its own tasks reach its API; for others add agent { bind_addr = \"0.0.0.0\" } to steppe.hcl on the ESP";

std::string text_of(const network::Status& status) {
  std::string out;
  for (const network::Status::Link& link : status.links) {
    out += std::format("{}{} {}", out.empty() ? "" : "; ", link.name, !link.addresses.empty() ? join(link.addresses, " ") : link.carrier ? "no address" : "no carrier");
  }
  return out.empty() ? "no network device" : out;
}

std::string all_of(const RawSources& sources) {
  std::string out = sources.command_line + '\n' + sources.fw_cfg.value_or("") + sources.profile;
  for (const std::string& raw : sources.oem_strings) out += '\n' + raw;
  for (const Document& document : sources.documents) out += '\n' + document.name + '\n' + document.text;
  return out;
}

}  // namespace

MachineFlow::MachineFlow(const MachinePaths& paths, io::EpollLoop& loop, io::Processes& processes, const kernel::Beneath& run, log::Logger logger)
    : paths_(paths), loop_(loop), processes_(processes), run_(run), logger_(std::move(logger)), scope_(loop), parent_(loop), online_(loop), news_(loop), network_over_(loop) {
  judge_.emplace(loop, logger_, ConfigJudge::Machine{.root = paths.root,
                                                     .hears_network = std::bind_front(&MachineFlow::hears_network, this),
                                                     .show = [this](const std::string& line) { parent_.show(line); },
                                                     .read_again = [this] { look_again(); },
                                                     .reboot = [this] { reboot("the configuration was reverted"); },
                                                     .findings = [this] { return host_ ? host_->findings() : hardware::Findings(); },
                                                     .boot = [this] { return boot_; }});
  console_.emplace(loop, logger_,
                   MachineConsole::Flow{.root = paths.root,
                                        .run = paths.run,
                                        .status = std::bind_front(&MachineFlow::flow_status, this),
                                        .set_address = std::bind_front(&MachineFlow::take_typed_address, this),
                                        .retry_agent = std::bind_front(&MachineFlow::retry_agent, this),
                                        .reboot = std::bind_front(&MachineFlow::reboot, this)});
  Result<kernel::Beneath> dev = kernel::Beneath::at("/dev");
  if (dev.ok() && kernel::machine_programs()) host_.emplace(loop, processes, run, *std::move(dev), logger_);
  leased_name_ = kernel::read_host_file(paths.root + kLeasedName).value_or("");
}

void MachineFlow::reboot(std::string_view why) {
  const control::Request request{.verb = control::Verb::kEnd, .ending = control::Ending::kReboot, .reason = why};
  if (const Result<control::Reply> told = control::ask(request, kAskLimit); !told.ok()) logger_.error("the machine does not reboot", {{"error", told.error()}});
}

io::Task<bool> MachineFlow::hears_network(std::stop_token stop) {
  if (std::ranges::any_of(leases_, [](const network::Lease& lease) { return !lease.addresses.empty(); })) co_return true;
  co_return co_await network::gateway_answers(loop_, std::move(stop));
}

void MachineFlow::name_machine() {
  const std::string& name = named_ || leased_name_.empty() ? host_name_ : leased_name_;
  if (!name.empty() && ::sethostname(name.data(), name.size()) != 0) logger_.error("the host name is not set", {{"error", Error::from_errno(errno, name)}});

  const machine::MachineFacts facts = read_facts(paths_.root);
  if (const Result<> written = host::write_name_files(run_, name, told_network_.hosts, facts.uuid + facts.card); !written.ok())
    logger_.error("/etc/hosts is not written", {{"error", written.error()}});
}

// A running agent keeps its name. The name is remembered, as the next lease may come after the agent has started.
void MachineFlow::take_leased_name() {
  const auto lease = std::ranges::find_if(leases_, [](const network::Lease& one) { return !one.host_name.empty(); });
  if (named_ || lease == leases_.end()) return;

  const std::string name = lease->host_name == host_name_ ? "" : lease->host_name;  // a server repeats what it was sent
  const Result<kernel::Beneath> top = kernel::Beneath::at(paths_.root, kernel::Beneath::Links::kFollow);
  if (top.ok() && top->read(kLeasedName, Bytes(256)).value_or("") != name) (void)top->write(kLeasedName, as_bytes(name), 0644, kernel::Beneath::Sync::kYes);
  if ((ready_ && configured_) || name == leased_name_) return;

  leased_name_ = name;
  name_machine();
}

void MachineFlow::say_ready() {
  if (!ready_) ParentLines::tell("READY=1");
  ready_ = true;
}

// What starts after the network had better find an address, but not wait for one that never comes.
io::Task<void> MachineFlow::be_ready_anyway() {
  if ((co_await io::sleep_for(loop_, kReadyAnyway, scope_.token())).ok()) say_ready();
}

io::Task<void> MachineFlow::tell_lines() { co_await parent_.run(scope_.token()); }

void MachineFlow::say_once(const std::string& fault) {
  if (said_.insert(fault).second) logger_.error("configuration", {{"fault", fault}});
}

void MachineFlow::network_changed(const network::Status& status) {
  if (status == status_) return;
  for (const std::string& refused : status.refused) {
    if (!std::ranges::contains(status_.refused, refused)) parent_.show("the kernel refuses to " + refused);
  }
  status_ = status;
  for (const network::Status::Link& link : status.links) logger_.info("link", {{"name", link.name}, {"carrier", link.carrier}, {"addresses", join(link.addresses, " ")}});
  parent_.show(text_of(status));
  if (status.online()) {
    say_ready();
    online_.set();
  }
  if (waiting_) show_maintenance();
}

void MachineFlow::want_network(network::Settings settings) {
  settings.device_kind = paths_.device_kind;
  settings.hosts.clear();  // no reason to ask for addresses anew
  if (typed_) settings = with_typed(std::move(settings), *typed_);
  if (settings == wanted_network_) return;
  wanted_network_ = std::move(settings);
  network_restart_.request_stop();
}

io::Task<Result<>> MachineFlow::keep_network(std::stop_token stop) {
  STEPPE_CO_TRY_VOID(run_.make_directories("network", 0755));
  STEPPE_CO_TRY(const kernel::Beneath directory, run_.sub("network"));
  network::Settings before;
  while (!stop.stop_requested()) {
    network_restart_ = std::stop_source();
    const std::stop_callback both(stop, [this] { network_restart_.request_stop(); });
    network::NetworkService::Options options;
    options.dhcp_program = paths_.dhcp;
    options.host_name = host_name_;
    options.before = std::exchange(before, wanted_network_);
    options.leases = leases_;
    options.own_card = [this] { return read_facts(paths_.root).card; };
    options.changed = [this](const network::Status& status) { network_changed(status); };
    options.leased = [this](const std::vector<network::Lease>& leases) {
      leases_ = leases;
      take_leased_name();
      keep_time_servers();
    };
    network::NetworkService service(loop_, processes_, directory, paths_.run + "/network", std::move(options), logger_);
    io::Scope wifi(loop_);
    if (!wanted_network_.wifi.networks.empty()) {
      const auto show = [this](const std::string& line) {
        logger_.info(line);
        show_notice(line);
      };
      wifi.spawn(network::keep_wifi({loop_, processes_, directory, paths_.run + "/network", paths_.run + "/extensions/wifi", show}, wanted_network_.wifi, wifi.token()));
    }
    const Result<> served = co_await service.run(wanted_network_, network_restart_.get_token());
    wifi.request_stop();
    co_await wifi.join();
    if (!served.ok()) co_return served;
  }
  co_return Result<>();
}

io::Task<void> MachineFlow::network_root(std::stop_token stop) {
  network_result_ = co_await keep_network(stop);
  network_over_.set();
  over_.request_stop();
}

Configuration MachineFlow::read_all(bool agent_ok) {
  std::vector<std::string> faults;
  RawSources sources = read_sources(paths_.root, faults);
  if (!link_fault_.empty()) faults.push_back(link_fault_);
  if (remote_) {
    for (Document& document : remote_->found()) sources.documents.push_back(std::move(document));
    for (std::string& fault : remote_->faults()) faults.push_back(std::move(fault));
  }
  sources.faults = std::move(faults);
  // Another image is another try.
  const Result<std::string> image = kernel::read_host_file(paths_.run + "/manifest", Bytes{upgrade::kMaxManifest});
  told_ = (image.ok() ? *image : "") + all_of(sources);
  const auto applied = std::ranges::find(sources.documents, machine::Origin::kApplied, &Document::origin);
  applied_ = applied == sources.documents.end() ? std::nullopt : std::optional(applied->text);
  profile_ = sources.profile;
  Configuration found = configure(sources, agent_ok);
  if (const Result<> kept = run_.write(machine::kOwnSettingsName, as_bytes(found.own), 0600); !kept.ok()) say_once(kept.error().message());
  faults_ = found.problems;
  for (const std::string& fault : faults_) say_once(fault);
  for (const std::string& note : found.notes) {
    if (said_.insert(note).second) logger_.info("configuration", {{"note", note}});
  }
  return found;
}

void MachineFlow::keep_time_servers() {
  std::string servers = time_servers(time_, leases_);
  if (servers == servers_) return;
  Result<> written = run_.make_directories("time", 0755);
  if (written.ok()) written = run_.write("time/servers", as_bytes(servers), 0644);
  if (written.ok()) servers_ = std::move(servers);
  else logger_.error("the time servers are not written", {{"error", written.error()}});
}

// What counts before it is known whether the machine is complete: its name, its network, whom it trusts, its time servers.
void MachineFlow::use(const Configuration& found) {
  // Its own one stays once it has it: a card that comes later does not make it another machine.
  if (const std::string& given = found.config.identity.hostname; !given.empty()) host_name_ = given;
  else if (host_name_.empty()) host_name_ = own_name(read_facts(paths_.root));
  named_ = !found.config.identity.hostname.empty();
  time_ = found.config.time;
  rescue_ = found.config.console.rescue;
  keep_time_servers();
  environment_ = agent_environment(found.config, paths_.run);
  Result<std::string> of_image = kernel::read_host_file(paths_.root + "etc/ssl/certs/ca-certificates.crt", Bytes(kMaxBundle));
  std::string bundle = trust_bundle(of_image.ok() ? *of_image : "", found.config.ca);
  Result<> written;
  if (bundle != trust_) {
    written = run_.make_directories("trust", 0755);
    if (written.ok()) written = run_.write("trust/ca-certificates.crt", as_bytes(bundle), 0644);
  }
  if (written.ok()) written = run_.write("agent.env", as_bytes(join(environment_, "\n") + "\n"), 0600);
  if (written.ok()) trust_ = std::move(bundle);
  else logger_.error("what the agent is to trust is not written", {{"error", written.error()}});
  if (Result<> kept = keep_image_rules(run_, found.config); !kept.ok()) logger_.error("whose images this machine takes is not written", {{"error", kept.error()}});
  // An address that was typed helps out until somebody says anything else of the network.
  if (found.config.network != told_network_) typed_.reset();
  told_network_ = found.config.network;
  name_machine();
  boot_ = found.config.boot;
  if (host_) host_->configure(found.config.kernel);
  if (host_) host_->configure(found.config.hardware, boot_);
  want_network(found.config.network);
}

Result<> MachineFlow::write_agent_files(const machine::MachineConfig& config, bool agent_ok) {
  agent_started_with_ = config;
  // Made beside and put in place at once: the agent never sees half of them.
  STEPPE_TRY_VOID(run_.remove_tree("agent.new"));
  STEPPE_TRY_VOID(run_.make_directories("agent.new", 0700));
  for (const auto& [name, text] : agent_files(config, paths_.run, agent_ok)) STEPPE_TRY_VOID(run_.write("agent.new/" + name, as_bytes(text), 0600));
  const Bytes memory(static_cast<uint64_t>(::sysconf(_SC_PHYS_PAGES) * ::sysconf(_SC_PAGESIZE)));
  const std::string reserved = std::format("client {{\n  reserved {{\n    memory = {}\n  }}\n}}\n", host::reserved_memory_mib(memory));
  if (host_) STEPPE_TRY_VOID(run_.write("agent.new/12-reserved.hcl", as_bytes(reserved), 0600));
  // Not anew when this service is started again beside an agent that runs.
  if (!is_told(paths_.root)) STEPPE_TRY_VOID(host::write_config_files(run_, config.files));
  if (host_ && !config.files.empty() && ::access(config.files.begin()->first.c_str(), F_OK) != 0)
    say_once("the image has files of its own in /etc/steppe, so those of the configuration are in /run/steppe/files");
  if (!is_told(paths_.root)) STEPPE_TRY_VOID(applied_ ? run_.write(machine::kStartedName, as_bytes(*applied_), 0600) : run_.remove_tree(machine::kStartedName));
  STEPPE_TRY_VOID(run_.remove_tree("agent.d"));
  return run_.move("agent.new", run_, "agent.d");
}

// The agent's own check of what it is to read. False when that refuses it; what it says goes to the log.
io::Task<bool> MachineFlow::agent_takes_it() {
  std::vector<std::string> words{"config", "validate", paths_.run + "/agent.d"};
  Result<network::ProgramOutput> checked = co_await network::output_of(loop_, processes_, paths_.agent, std::move(words), io::Deadline::in(loop_, kCheckLimit));
  if (checked.ok() && checked->status.ok()) co_return true;
  if (!checked.ok()) {
    // A slow machine, say. Its agent finds out by itself, and says so.
    logger_.error("the agent's configuration is used unchecked", {{"error", checked.error()}});
    co_return true;
  }
  for (std::string_view line : split(trim(checked->text), '\n')) {
    logger_.error("configuration, agent block", {{"fault", line}});
    faults_.emplace_back(line);
  }
  co_return false;
}

// One look at all that is known; true when the machine is complete and its agent's files are there.
io::Task<bool> MachineFlow::look() {
  Configuration found = read_all(true);
  use(found);
  if (failed_ && loop_.now() >= failed_->again) failed_.reset();
  if (failed_ && failed_->told == told_) {
    faults_.push_back(failed_->why);
    co_return false;
  }
  if (!found.complete) co_return false;
  Result<> written = write_agent_files(found.config, true);
  const bool agent = found.config.given.contains(machine::Section::kAgent);
  if (!machine::opens_api(found.config)) parent_.show(kOnlyWithin);
  if (written.ok() && agent && !co_await agent_takes_it()) {
    // An agent that starts without its block would pass the trial.
    const std::optional<machine::ConfigTrial> trial = machine::read_trial(paths_.root);
    if (trial && trial->of_profile && trial->running && machine::fail_trial(paths_.root, *trial, "the agent refused its block: see `steppe machine logs`").ok()) co_return co_await look();

    const std::vector<std::string> refused = std::exchange(faults_, {});
    found = read_all(false);
    faults_.insert(faults_.end(), refused.begin(), refused.end());
    if (!found.complete) co_return false;
    written = write_agent_files(found.config, false);
  }
  if (!written.ok()) logger_.error("the agent's configuration is not written", {{"error", written.error()}});
  co_return written.ok();
}

// Returns whether the machine is complete afterwards, as look() does. If it reboots, that ends the wait.
io::Task<bool> MachineFlow::take_arguments(bool complete, std::stop_token stop) {
  while (true) {
    auto work = [this, whole = complete && faults_.empty(), wanted = boot_] { return settle_arguments(paths_.root, wanted, whole, logger_); };
    const AfterArguments next = co_await io::run_blocking(loop_, work);
    if (next == AfterArguments::kGoOn) co_return complete;
    if (next == AfterArguments::kReboot) break;

    parent_.show("configuration: " + machine::describe_trial(paths_.root));
    complete = co_await look();
  }

  reboot("for its kernel arguments");
  (void)co_await io::sleep_for(loop_, kLookLimit, std::move(stop));
  co_return complete;
}

io::Task<void> MachineFlow::ask_link(size_t number, io::Deadline deadline) {
  Fetched fetched = co_await fetch_document(loop_, processes_, paths_.agent, remote_->source(number), environment_, deadline);
  if (deadline.stop.stop_requested()) co_return;
  logger_.info("configuration asked for", {{"at", remote_->source(number).name()}, {"answer", fetched.answer == RemoteDocuments::Answer::kFound ? "a document" : fetched.text}});
  remote_->answered(number, fetched.answer, std::move(fetched.text));
}

// All at once: one that does not answer takes no time from the others.
io::Task<void> MachineFlow::ask_links(MonoTime until, std::stop_token stop) {
  Duration pause = kFirstPause;
  while (!remote_->pending().empty()) {
    if (!(co_await online_.wait({until, stop})).ok()) co_return;
    io::Scope round(loop_);
    for (size_t number : remote_->pending()) round.spawn(ask_link(number, {until, stop}));
    co_await round.join();
    if (stop.stop_requested() || remote_->pending().empty() || loop_.now() + pause >= until) co_return;
    if (!(co_await io::sleep_for(loop_, pause, stop)).ok()) co_return;
    pause = std::min(pause * 2, kLongestPause);
  }
}

void MachineFlow::show_maintenance() {
  std::string lines;
  std::string reached;  // the first address
  auto show = [&](const std::string& line) {
    if (!code_.empty()) parent_.show("maintenance: " + line);
    lines += line + "\n";
  };
  for (const network::Status::Link& link : status_.links) {
    for (const std::string& address : link.addresses) {
      const std::string plain = address.substr(0, address.find('/'));
      const std::string host = plain.find(':') != plain.npos ? "[" + plain + "]" : plain;
      show(std::format("https://{}:{} ({})", host, paths_.port, link.name));
      if (reached.empty()) reached = paths_.port == "4646" ? host : host + ":" + paths_.port;
    }
  }
  if (reached.empty()) show("no address yet; type here: address 192.0.2.5/24 gateway 192.0.2.1");
  if (!code_.empty()) {
    if (!reached.empty()) parent_.show(std::format("maintenance: on another machine: steppe machine configure {} steppe.hcl", reached));
    if (!reached.empty()) parent_.show("maintenance: or open the address above in a browser, and enter this code");
    parent_.show("maintenance: code " + code_);
    parent_.show("maintenance: pin " + pin_);
  }
  for (const std::string& fault : faults_) lines += fault + "\n";
  Result<> written = run_.make_directories("maintenance", 0700);
  if (written.ok()) written = run_.write("maintenance/status", as_bytes(lines.substr(0, 64 << 10)), 0600);
  if (!written.ok()) logger_.error("the state of maintenance mode is not written", {{"error", written.error()}});
}

std::string MachineFlow::take_typed_address(ConsoleLine line) {
  const Result<ConsoleLine> typed = with_devices(std::move(line), status_, typed_);
  if (!typed.ok()) return "Error: " + typed.error().message();

  const network::LinkSettings top = network::links_of(typed->uplink, typed->link).front();
  const std::string address = top.dhcp ? "DHCP" : top.addresses[0].text(), device = top.made() ? top.name : top.match.name;
  std::string said = std::format("{} on {}, until the machine restarts or its configuration says anything else of the network", address, device);
  logger_.info("an address was typed on the console", {{"address", address}, {"device", device}});
  typed_ = *typed;

  Result<> written = run_.make_directories("maintenance", 0700);
  if (written.ok()) written = run_.write("maintenance/network", as_bytes(as_setup_fields(*typed, device::network_cards(paths_.root))), 0600);
  if (!written.ok()) logger_.error("the set-up page does not learn of the typed address", {{"error", written.error()}});
  want_network(told_network_);
  return said;
}

FlowStatus MachineFlow::flow_status() const {
  return {.name = named_ || leased_name_.empty() ? host_name_ : leased_name_,
          .network = status_,
          .waiting = waiting_,
          .port = paths_.port,
          .code = code_,
          .pin = pin_,
          .faults = faults_,
          .rescue = rescue_};
}

void MachineFlow::retry_agent() {
  failed_.reset();
  if (waiting_) news_.set();
}

void MachineFlow::show_notice(const std::string& line) {
  parent_.show(line);
  console_->add_notice(line);
}

io::Task<void> MachineFlow::read_maintenance(int fd, std::stop_token stop) {
  std::string text;
  std::byte buffer[1024];
  while ((co_await io::wait_ready(loop_, fd, io::Readiness::kReadable, io::Deadline{.stop = stop})).ok()) {
    Result<size_t> n = kernel::read_now(fd, buffer);
    if (!n.ok() || *n == 0 || text.size() > 64 << 10) co_return;
    text.append(as_text({buffer, *n}));
    for (size_t end = text.find('\n'); end != text.npos; end = text.find('\n')) {
      const std::string line = text.substr(0, end);
      text.erase(0, end + 1);
      if (line.starts_with("pin ")) pin_ = line.substr(4);
      else if (line.starts_with("wrong code")) logger_.warn("maintenance", {{"said", line}});
      if (!line.starts_with("code ")) continue;
      code_ = line.substr(5);
      show_maintenance();
    }
  }
}

// What answers on the network while the machine waits. It ends with 0 once it has taken a document.
io::Task<void> MachineFlow::serve_maintenance(std::stop_token stop) {
  while (!stop.stop_requested()) {
    Result<kernel::Pipe> pipe = kernel::make_pipe();
    io::SpawnOptions options;
    options.program = paths_.agent;
    options.arguments = {"maintenance", "-root", paths_.root, "-run", paths_.run, "-port", paths_.port};
    if (pipe.ok()) options.descriptors = {{pipe->write.get(), 1}, {STDERR_FILENO, 2}};
    auto child = pipe.ok() ? processes_.spawn(options) : Result<std::unique_ptr<io::Child>>(pipe.error());
    if (child.ok()) {
      pipe->write.reset();
      co_await read_maintenance(pipe->read.get(), stop);  // to its end, which is the process's, or ours
      Result<io::ExitStatus> ended = co_await (*child)->wait({.stop = stop});
      if (ended.ok() && ended->ok()) {
        failed_.reset();  // whoever says the same again means it
        news_.set();
      } else if (ended.ok()) {
        logger_.error("maintenance mode does not answer", {{"code", ended->code}, {"signal", ended->signal}});
      }
    } else {
      logger_.error("maintenance mode does not answer", {{"error", child.error()}});
    }
    if (!(co_await io::sleep_for(loop_, kMaintenancePause, stop)).ok()) co_return;
  }
}

io::Task<void> MachineFlow::keep_asking(std::stop_token stop) {
  while ((co_await io::sleep_for(loop_, kAskAgain, stop)).ok()) {
    remote_->ask_again();
    co_await ask_links(loop_.now() + kAskAgain, stop);
    news_.set();
  }
}

io::Task<void> MachineFlow::seek_admission(std::stop_token stop) {
  const auto show = [this](const std::string& line) { show_notice("netboot: " + line); };
  Result<std::optional<machine::BootServer>> server = machine::boot_server(settings_, machine::started_by(start_variables(paths_.root)));
  if (server.ok() && !*server) co_return;
  const Result<> ready = server.ok() ? run_.make_directories(machine::kAdmittedDirectory, 0700) : Result<>(server.error());
  if (!ready.ok()) {
    show(ready.error().message());
    co_return;
  }
  if (!(co_await online_.wait({.stop = stop})).ok()) co_return;  // only now all devices are there
  Admission admission{paths_.agent, paths_.root, paths_.run, **std::move(server), show, [this] { reboot("it has installed itself"); }};
  if (co_await ask_for_admission(loop_, processes_, std::move(admission), stop)) news_.set();
}

io::Task<void> MachineFlow::watch_for_disk(std::stop_token stop) {
  if (co_await install::take_up_late_disk(loop_, processes_, paths_.root, std::move(stop))) news_.set();
}

// An agent that cannot start with what it is told would have the machine reboot for ever.
void MachineFlow::heed_last_end() {
  const GivenUp given_up = read_given_up(paths_.root, told_);
  if (given_up.times == 0) return;
  const Duration pause = pause_after(given_up.times);
  std::string why = std::format("the agent did not get ready before the last reboot{}{}; it is tried again in {} minutes, or once there is another configuration",
                                given_up.said.empty() ? "" : ": ", given_up.said, pause / 1min);
  logger_.error("agent", {{"fault", why}});
  faults_.push_back(why);
  failed_ = Failed{told_, std::move(why), loop_.now() + pause};
}

io::Task<void> MachineFlow::wait_for_configuration(std::stop_token stop) {
  waiting_ = true;
  // Another start may bring the disk that says what this machine is. One from a stick that was pulled out is not repeated: firmware does not find it.
  const bool disk_missing = ::access((paths_.root + std::string(kMissingDisk)).c_str(), F_OK) == 0;
  MonoTime reboot_at = disk_missing ? loop_.now() + pause_after(1) : io::Deadline().at;
  // Its configuration may lie on that partition. An installation would erase what a repair can bring back.
  const std::string damaged = damaged_partition(paths_.run, "state");
  const std::string why = !damaged.empty()  ? std::format("its state partition {} is damaged; type here: repair", damaged)
                          : failed_         ? "the agent did not get ready before the last reboot"
                          : disk_missing    ? std::format("its disk has not come; it reboots in {} minutes", pause_after(1) / 1min)
                          : faults_.empty() ? "no configuration names this machine"
                                            : "the configuration has faults";
  logger_.warn("maintenance mode", {{"why", why}});
  parent_.show("maintenance mode: " + why);
  if (const std::string misnamed = misnamed_document(paths_.root); !misnamed.empty()) {
    faults_.push_back(std::format("there is no steppe.hcl, but {}: if it is meant, call it steppe.hcl", misnamed));
    parent_.show("maintenance: " + faults_.back());
  }
  say_ready();
  show_maintenance();
  io::Scope beside(loop_);
  if (damaged.empty()) beside.spawn(serve_maintenance(beside.token()));
  if (host_) beside.spawn(watch_for_disk(beside.token()));
  if (remote_) beside.spawn(keep_asking(beside.token()));
  // One that has a configuration, and a fault, belongs to somebody already.
  if (!failed_ && !disk_missing && !applied_ && damaged.empty()) beside.spawn(seek_admission(beside.token()));
  while (!stop.stop_requested()) {
    (void)co_await news_.wait({failed_ ? failed_->again : reboot_at, stop});
    news_.reset();
    if (stop.stop_requested() || co_await look()) break;
    show_maintenance();
    if (loop_.now() < reboot_at) continue;
    reboot_at = loop_.now() + pause_after(1);
    reboot("the disk that was booted from has not come");
  }
  waiting_ = false;
  beside.request_stop();
  co_await beside.join();
  if (!stop.stop_requested()) parent_.show("maintenance mode is over");
}

// Stands in for the reboot by which a diskless machine would lose its profiles.
Result<> MachineFlow::renew_agent(const machine::MachineConfig& config) {
  if (std::ranges::all_of(machine::changed_sections(agent_started_with_, config), machine::counts_at_once)) return {};

  logger_.info("the agent restarts for the settings of profiles", {});
  STEPPE_TRY_VOID(host::write_config_files(run_, config.files));
  STEPPE_TRY_VOID(write_agent_files(config, true));
  return restart_agent();
}

void MachineFlow::look_again() {
  judge_->document_applied();
  if (waiting_) news_.set();
  if (!configured_) return;  // it has not looked yet
  logger_.info("the configuration is read again", {});
  const std::string profile_before = profile_;
  const Configuration found = read_all(true);
  use(found);

  if (profile_ == profile_before || !machine::state_is_in_memory(paths_.root)) return;
  if (const Result<> renewed = renew_agent(found.config); !renewed.ok()) logger_.error("the agent keeps its old settings", {{"error", renewed.error()}});
}

io::Task<Result<>> MachineFlow::run(std::stop_token asked) {
  const std::stop_callback both(asked, [this] { over_.request_stop(); });
  const std::stop_token stop = over_.get_token();
  // Nothing that needs a configuration starts before it is known whether there is one.
  ParentLines::tell("X_STEPPE_HOLD=1");
  scope_.spawn(tell_lines());
  scope_.spawn(be_ready_anyway());
  judge_->count_start();
  Configuration first = read_all(true);
  use(first);
  if (host_) scope_.spawn(host_->run(scope_.token()));
  if (host_) scope_.spawn(keep_noting_names(loop_, paths_.root, paths_.run, scope_.token()));
  settings_ = first.settings;
  scope_.spawn(network_root(stop));
  scope_.spawn(console_->run(scope_.token()));
  if (const std::string notice = installed_disk_notice(paths_.run); !notice.empty()) parent_.show(notice);
  Result<std::vector<machine::RemoteSource>> links = machine::remote_sources(first.settings, read_facts(paths_.root));
  if (!links.ok()) link_fault_ = links.error().message();
  bool complete = false;
  if (links.ok() && !links->empty()) {
    const MonoTime until = loop_.now() + kLookLimit;
    (void)co_await online_.wait({until, stop});  // only now all devices are there
    links = machine::remote_sources(first.settings, read_facts(paths_.root));
    remote_.emplace(*std::move(links));
    co_await ask_links(until, stop);
  }
  if (!stop.stop_requested()) complete = co_await look();
  if (!stop.stop_requested()) complete = co_await take_arguments(complete, stop);
  scope_.spawn(judge_->run(scope_.token()));
  if (complete) heed_last_end();
  if ((!complete || failed_) && !stop.stop_requested()) {
    co_await wait_for_configuration(stop);
    // A reboot would lose a document that is only in memory.
    if (!stop.stop_requested() && !machine::state_is_in_memory(paths_.root)) (void)co_await take_arguments(true, stop);
  }
  configured_ = true;
  if (!stop.stop_requested()) {
    if (Result<> kept = keep_told(paths_.root, told_); !kept.ok()) logger_.error("what the agent is told is not kept for the next start", {{"error", kept.error()}});
    ParentLines::tell("X_STEPPE_HOLD=0");
  }
  (void)co_await network_over_.wait();
  scope_.request_stop();
  co_await scope_.join();
  co_return std::move(network_result_);
}

}  // namespace steppe::node
