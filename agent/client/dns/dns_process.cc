#include "agent/client/dns/dns_process.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <array>
#include <csignal>
#include <cstdio>
#include <format>

#include "agent/client/dns/records.h"
#include "init/base/or_default.h"
#include "init/base/text.h"
#include "init/io/backoff.h"
#include "init/io/path_file.h"
#include "init/io/posix_sockets.h"
#include "init/io/scope.h"
#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/unix_socket.h"

extern "C" const char steppe_dns_begin[], steppe_dns_end[];  // program/embedded.c

namespace steppe::client {
namespace {

// A new process gets the first name only when it answers. That deletes the file of the process before it.
constexpr const char* kDnsSocket = "dns.sock";
constexpr const char* kNewDnsSocket = "dns.sock.new";
constexpr Duration kDnsProcessLimit = std::chrono::seconds(10), kDnsExitLimit = std::chrono::seconds(1);
constexpr io::Backoff::Steps kDnsRestartSteps{std::chrono::milliseconds(20), std::chrono::seconds(30)};
// A process that ends this often is a fault of the node, until one has run for the calm time.
constexpr int kDnsFailuresThatCount = 3;
constexpr Duration kDnsCalmTime = std::chrono::minutes(1);

struct SpawnedDns {
  kernel::Fd connection;
  kernel::Process process;
};

// The next three block.
Result<SpawnedDns> spawn_dns(const std::string& path) {
  STEPPE_TRY(const kernel::Beneath directory, kernel::Beneath::at(path));
  STEPPE_TRY(const kernel::Fd listener, kernel::listen_packets(directory.fd(), kNewDnsSocket));
  STEPPE_TRY(const kernel::Fd file, directory.open(kNewDnsSocket, O_PATH));
  STEPPE_TRY(kernel::Fd connection, kernel::connect_packets(directory.fd(), kNewDnsSocket));

  const std::string_view bytes(steppe_dns_begin, steppe_dns_end);
  STEPPE_TRY(const kernel::Fd program, kernel::sealed_memfd("steppe-dns", as_bytes(bytes), kernel::Executable::kYes));
  const std::array inherited{listener.get(), file.get()};
  const kernel::SpawnRequest request{.program = program.get(),
                                     .argv = {"steppe-dns", std::to_string(listener.get()), std::to_string(file.get())},
                                     .inherited = inherited};
  STEPPE_TRY(kernel::Process process, kernel::spawn(request));
  return SpawnedDns{std::move(connection), std::move(process)};
}

Result<> rename_dns_socket(const std::string& path) {
  STEPPE_TRY(const kernel::Beneath directory, kernel::Beneath::at(path));
  if (::renameat(directory.fd(), kNewDnsSocket, directory.fd(), kDnsSocket) == 0) return {};
  return Error::from_errno(errno, "rename the socket of the DNS process");
}

Result<kernel::Fd> connect_to_dns(const std::string& path) {
  STEPPE_TRY(const kernel::Beneath directory, kernel::Beneath::at(path));
  STEPPE_TRY_VOID(directory.remove_tree(kNewDnsSocket));  // ends a process whose agent died while starting it
  return kernel::connect_packets(directory.fd(), kDnsSocket);
}

// Returns the ports that come before it, and passes wanted topics on.
io::Task<Result<std::map<dns::Place, dns::Port>>> await_sync(dns::Control& control, catalog::NodeCopy& copy,
                                                             io::Deadline deadline) {
  for (std::map<dns::Place, dns::Port> ports;;) {
    STEPPE_CO_TRY(dns::Command command, co_await control.receive(deadline));
    if (command.verb == dns::Verb::kSync) co_return ports;
    if (command.verb == dns::Verb::kFailure) co_return Error(Code::kUnavailable, std::move(command.failure));
    if (command.verb == dns::Verb::kWant) copy.want(command.wanted);
    if (command.port.listener) ports[command.place] = std::move(command.port);
  }
}

io::Task<void> stop_when_readable(io::Loop& loop, int fd, io::Scope& waiting) {
  const Result<> ready = co_await io::wait_ready(loop, fd, io::Readiness::kReadable, {.stop = waiting.token()});
  if (ready.ok()) waiting.request_stop();
}

}  // namespace

Result<> end_dns_process(const std::string& directory) {
  STEPPE_TRY(const kernel::Beneath files, kernel::Beneath::at(directory));
  return files.remove_tree(kDnsSocket);
}

// The socket's credentials are those of the agent that made it, so the process is known by its last argument.
std::optional<kernel::Process> find_dns_process(const std::string& directory) {
  struct stat socket{};
  if (::stat(std::format("{}/{}", directory, kDnsSocket).c_str(), &socket) != 0) return std::nullopt;

  for (const std::string& name : or_default(io::list_path("/proc"))) {
    const Result<int64_t> pid = parse_int(name);
    if (!pid.ok()) continue;
    const std::string line = or_default(io::read_path(std::format("/proc/{}/cmdline", name), Bytes::kib(1)));
    const std::vector<std::string_view> words = split(line, '\0');
    if (words.size() < 3 || words[0] != "steppe-dns") continue;

    Result<kernel::Process> process = kernel::Process::open(static_cast<int>(*pid));
    struct stat held{};
    if (!process.ok() || ::stat(std::format("/proc/{}/fd/{}", name, words[2]).c_str(), &held) != 0) continue;
    if (held.st_dev == socket.st_dev && held.st_ino == socket.st_ino) return *std::move(process);
  }
  return std::nullopt;
}

io::Task<void> DnsProcess::adopt() {
  Result<kernel::Fd> connection = co_await io::run_blocking(loop_, [this] { return connect_to_dns(directory_); });
  if (!connection.ok()) co_return;  // none runs

  auto link = std::make_unique<Link>(dns::Control(loop_, *std::move(connection)));
  auto ports = co_await await_sync(link->control, copy_, io::Deadline::in(loop_, kDnsProcessLimit));
  if (!ports.ok()) co_return logger_.warn("the running steppe-dns is not taken over", {{"error", ports.error()}});

  ports_ = *std::move(ports);
  for (const auto& [place, port] : ports_) link->ports.insert(place);
  link->has_table = true;
  link_ = std::move(link);
}

io::Task<void> DnsProcess::dismiss() {
  const Result<> removed = co_await io::run_blocking(loop_, [this] { return end_dns_process(directory_); });
  if (!removed.ok()) logger_.warn("a running steppe-dns is not stopped", {{"error", removed.error()}});
}

void DnsProcess::note_change() {
  ++changes_;
  changed_.set();
}

Result<> DnsProcess::open(const dns::Place& place) {
  STEPPE_TRY(const io::BoundPair bound, io::bind_tcp_and_udp({.ip = place.ip, .port = place.port}));
  ports_.emplace(place, dns::Port{bound.port, kernel::Fd(bound.listener), kernel::Fd(bound.datagram)});
  note_change();
  return {};
}

Result<kernel::Fd> DnsProcess::hold(const dns::Place& place) {
  if (!ports_.contains(place) || !ports_.at(place).only_held()) {
    STEPPE_TRY(const io::BoundPair bound, io::bind_tcp({.ip = place.ip, .port = place.port}));
    ports_.emplace(place, dns::Port{bound.port, kernel::Fd(bound.listener)});
    note_change();
  }
  return ports_.at(place).listener.duplicate();
}

void DnsProcess::close(const dns::Place& place) {
  if (auto port = ports_.extract(place)) closed_.push_back(std::move(port.mapped()));
  note_change();
}

void DnsProcess::configure(dns::Settings settings) {
  if (settings == settings_) return;
  settings_ = std::move(settings);
  note_change();
}

void DnsProcess::set_own_tasks(std::vector<dns::Record> records) {
  if (records == own_tasks_) return;

  own_tasks_ = std::move(records);
  if (link_) link_->has_own_tasks = false;
  note_change();
}

void DnsProcess::catalog_changed(const catalog::NodeCopy::Change& change) {
  if (!link_) return;

  if (change.whole) link_->has_table = false;
  link_->changed_sets.insert(change.sets.begin(), change.sets.end());
  if (change.name_rules) link_->changed_sets.insert(kNameRulesSet);
  if (copy_.get() != nullptr) link_->changed_sets.insert(kServerListSet);
  note_change();
}

std::string DnsProcess::take_table_changes() {
  const catalog::Catalog* catalog = copy_.last_known();
  const std::set<std::string> changed = std::exchange(link_->changed_sets, {});
  const bool whole = catalog != nullptr && !std::exchange(link_->has_table, true);
  const bool has_own_tasks = std::exchange(link_->has_own_tasks, true) && !whole;
  std::string frames = has_own_tasks ? "" : dns::encode_set(kOwnTasksSet, own_tasks_);
  if (catalog == nullptr) return frames;

  const std::string servers = dns::encode_set(kServerListSet, dns_records_of_servers(*catalog));
  const auto rules = [&] { return dns::encode_set(kNameRulesSet, dns_records_of_rules(catalog->name_rules)); };
  if (whole) {
    for (const auto& [id, set] : catalog->sets()) frames += dns::encode_set(id, dns_records(set, catalog->here));
    return dns::encode(dns::Verb::kBegin) + servers + rules() + frames + dns::encode(dns::Verb::kEnd);
  }

  for (const std::string& id : changed) {
    const schema::ServiceSet* set = catalog->find(id);
    if (id == kServerListSet) frames += servers;
    else if (id == kNameRulesSet) frames += rules();
    else frames += dns::encode_set(id, set == nullptr ? std::vector<dns::Record>() : dns_records(*set, catalog->here));
  }
  return frames;
}

// The ports come last, so that a new process takes no query that the one before it could answer better.
io::Task<Result<>> DnsProcess::send_changes() {
  const io::Deadline deadline = io::Deadline::in(loop_, kDnsProcessLimit);
  std::string frames = take_table_changes();

  dns::Settings settings = settings_;
  settings.on_demand = copy_.on_demand();
  if (settings.on_demand && copy_.last_known() != nullptr) settings.topics = copy_.last_known()->topics;
  if (std::exchange(link_->settings, settings) != settings) frames += dns::encode(settings);

  for (const dns::Place& place : link_->ports) {
    if (!ports_.contains(place)) frames += dns::encode_close(place);
  }
  std::erase_if(link_->ports, [this](const dns::Place& place) { return !ports_.contains(place); });
  STEPPE_CO_TRY_VOID(co_await link_->control.send(std::move(frames), deadline));

  const auto is_unsent = [this](const auto& entry) {
    return !link_->ports.contains(entry.first) && !(entry.second.only_held() && adopted());
  };
  for (auto port = ports_.begin(); (port = std::ranges::find_if(ports_, is_unsent)) != ports_.end();) {
    link_->ports.insert(port->first);
    STEPPE_CO_TRY_VOID(co_await link_->control.send_port(port->first, port->second, deadline));
  }

  STEPPE_CO_TRY_VOID(co_await link_->control.send(dns::encode(dns::Verb::kSync), deadline));
  STEPPE_CO_TRY_VOID(co_await await_sync(link_->control, copy_, deadline));
  co_return Result<>();
}

io::Task<Result<>> DnsProcess::start_process() {
  STEPPE_CO_TRY(SpawnedDns spawned, co_await io::run_blocking(loop_, [this] { return spawn_dns(directory_); }));
  link_ = std::make_unique<Link>(dns::Control(loop_, std::move(spawned.connection)), std::move(spawned.process));

  STEPPE_CO_TRY_VOID(co_await await_sync(link_->control, copy_, io::Deadline::in(loop_, kDnsProcessLimit)));
  STEPPE_CO_TRY_VOID(co_await send_changes());
  co_return co_await io::run_blocking(loop_, [this] { return rename_dns_socket(directory_); });
}

// Returns " (signal N)" if the process has crashed, for the end of a message.
io::Task<std::string> DnsProcess::drop_link() {
  const std::unique_ptr<Link> link = std::move(link_);
  if (!link || !link->process.valid()) co_return "";

  (void)link->process.signal(SIGKILL);
  (void)co_await io::wait_ready(loop_, link->process.fd(), io::Readiness::kReadable,
                                io::Deadline::in(loop_, kDnsExitLimit));
  if (!or_default(link->process.ended())) co_return "";

  const kernel::WaitStatus status = or_default(link->process.reap());
  if (status.signal != 0 && status.signal != SIGKILL) co_return std::format(" (signal {})", status.signal);
  co_return "";
}

void DnsProcess::note_failure(const std::string& reason) {
  if (loop_.now() - last_failure_ >= kDnsCalmTime) failures_ = 0;
  last_failure_ = loop_.now();
  ++failures_;

  if (!failing_ && failures_ < kDnsFailuresThatCount) return;
  if (std::exchange(fault_, reason) != reason && fault_changed) fault_changed();
}

void DnsProcess::note_success() {
  const bool may_fail_again = failures_ >= kDnsFailuresThatCount && loop_.now() - last_failure_ < kDnsCalmTime;
  if (fault_.empty() || may_fail_again) return;

  fault_.clear();
  if (fault_changed) fault_changed();
}

io::Task<Result<>> DnsProcess::update() {
  if (!link_) {
    if (ports_.empty() || (!queried_ && !settings_.outlives_agent)) co_return Result<>();
    co_return co_await start_process();
  }

  STEPPE_CO_TRY_VOID(co_await send_changes());
  if (!adopted() || copy_.get() == nullptr || std::exchange(upgrade_tried_, true)) co_return Result<>();

  std::unique_ptr<Link> earlier = std::move(link_);
  const Result<> started = co_await start_process();
  if (started.ok()) co_return started;

  logger_.warn("the running steppe-dns stays, since no new one starts", {{"error", started.error()}});
  (void)co_await drop_link();
  link_ = std::move(earlier);
  link_->has_table = false;
  co_return co_await send_changes();
}

// A process's connection is readable when it has ended, or wants a topic.
io::Task<void> DnsProcess::await_change(std::stop_token stop) {
  io::Scope waiting(loop_);
  const std::stop_callback relay(stop, [&waiting] { waiting.request_stop(); });
  if (link_) {
    waiting.spawn(stop_when_readable(loop_, link_->control.fd(), waiting));
  } else {
    for (const auto& [place, port] : ports_) {
      if (port.only_held()) continue;
      waiting.spawn(stop_when_readable(loop_, port.listener.get(), waiting));
      waiting.spawn(stop_when_readable(loop_, port.datagram.get(), waiting));
    }
  }

  io::Deadline deadline{.stop = waiting.token()};
  if (!fault_.empty()) deadline = io::Deadline::in(loop_, kDnsCalmTime, waiting.token());
  const Result<> changed = co_await changed_.wait(deadline);
  queried_ = queried_ || !changed.ok();
  waiting.request_stop();
  co_await waiting.join();
}

io::Task<void> DnsProcess::flush() {
  for (const uint64_t wanted = changes_; passed_on_ < wanted;) (void)co_await updated_.wait();
}

io::Task<void> DnsProcess::run(std::stop_token stop) {
  (void)co_await changed_.wait({.stop = stop});  // for the first settings

  io::Backoff backoff(loop_, rng_, kDnsRestartSteps);
  while (!stop.stop_requested()) {
    const uint64_t changes = changes_;
    const bool was_running = link_ != nullptr;
    changed_.reset();
    closed_.clear();

    const Result<> done = co_await update();
    failing_ = !done.ok() && !was_running;
    if (done.ok()) {
      note_success();
    } else {
      const std::string crash = co_await drop_link();
      const std::string reason = done.error().message() + crash;
      logger_.warn("the DNS process has failed and is started again", {{"error", reason}});
      note_failure(reason);
    }

    passed_on_ = changes;
    updated_.pulse();
    if (done.ok()) {
      backoff.reset();
      co_await await_change(stop);
      continue;
    }
    (void)co_await changed_.wait(io::Deadline::in(loop_, backoff.next(), stop));
  }

  if (link_) (void)co_await send_changes();
  if (!settings_.outlives_agent) (void)co_await drop_link();  // its ports are free when the agent has ended
  link_.reset();
  passed_on_ = UINT64_MAX;
  updated_.pulse();
}

}  // namespace steppe::client
