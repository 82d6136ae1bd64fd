#include "bench/nomad/agent_process.h"

#include <fcntl.h>
#include <netinet/in.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <format>
#include <fstream>
#include <thread>

#include "bench/nomad/connection.h"

namespace steppe::bench {
namespace {

bool is_free(int port) {
  const sockaddr_in at{
      .sin_family = AF_INET, .sin_port = htons(static_cast<uint16_t>(port)), .sin_addr = {htonl(INADDR_LOOPBACK)}};
  const int fd = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  const bool bound = ::bind(fd, reinterpret_cast<const sockaddr*>(&at), sizeof at) == 0;
  ::close(fd);
  return bound;
}

// Below those that the kernel gives to connections.
uint16_t three_free_ports(int from) {
  for (int port = from; port < 20000; port += 3) {
    if (is_free(port) && is_free(port + 1) && is_free(port + 2)) return static_cast<uint16_t>(port);
  }
  give_up("no free ports");
}

constexpr std::string_view kEveryAgent = R"(data_dir = "{0}"
bind_addr = "127.0.0.1"
log_level = "WARN"
disable_update_check = true
ports {{
  http = {1}
  rpc  = {2}
  serf = {3}
}}
advertise {{
  http = "127.0.0.1:{1}"
  rpc  = "127.0.0.1:{2}"
  serf = "127.0.0.1:{3}"
}}
limits {{
  http_max_conns_per_client = 0
}}
)";

// The node stays ready after its agent is gone.
constexpr std::string_view kServer = R"(server {
  enabled          = true
  bootstrap_expect = 1
  heartbeat_grace  = "1h"
}
)";

constexpr std::string_view kClient = R"(client {{
  enabled           = true
  servers           = ["127.0.0.1:{0}"]
  network_interface = "lo"
  cpu_total_compute = 100000
  memory_total_mb   = 100000
  gc_max_allocs     = 5000
  options = {{
    "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean,consul,vault"
    "driver.allowlist"     = "raw_exec"
  }}
}}
plugin "raw_exec" {{
  config {{
    enabled = true
  }}
}}
)";

constexpr std::string_view kNomadAlone = R"(consul {{
  address          = "unix://{0}/no-consul"
  server_auto_join = false
  client_auto_join = false
  auto_advertise   = false
}}
plugin "docker" {{
  config {{
    endpoint = "unix://{0}/no-docker"
  }}
}}
)";

}  // namespace

AgentProcess::AgentProcess(Make make, const std::string& program, const std::string& directory,
                           const AgentProcess* server)
    : port_(three_free_ports(server != nullptr ? server->port() + 3 : 18700)) {
  const std::string file = directory + ".hcl", log = directory + ".log";
  std::string text = std::format(kEveryAgent, directory, port_, port_ + 1, port_ + 2);
  if (server == nullptr) text += kServer;
  else text += std::format(kClient, server->port() + 1);
  if (make == Make::kNomad) text += std::format(kNomadAlone, directory);
  if (!(std::ofstream(file) << text << std::flush)) give_up("cannot write " + file);
  const pid_t parent = ::getpid();
  pid_ = ::fork();
  if (pid_ < 0) give_up("cannot fork");
  if (pid_ > 0) return;
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  const int out = ::open(log.c_str(), O_WRONLY | O_CREAT | O_APPEND, 0600);
  if (::getppid() != parent || out < 0 || ::dup2(out, 1) < 0 || ::dup2(out, 2) < 0) ::_exit(126);
  ::execl(program.c_str(), program.c_str(), "agent", "-config", file.c_str(), nullptr);
  ::_exit(127);
}

AgentProcess::~AgentProcess() {
  ::kill(pid_, SIGKILL);
  ::waitpid(pid_, nullptr, 0);
}

double AgentProcess::worked_ms() const {
  clockid_t clock{};
  timespec time{};
  if (::clock_getcpuclockid(pid_, &clock) != 0 || ::clock_gettime(clock, &time) != 0)
    give_up("an agent has ended: see its log");
  return static_cast<double>(time.tv_sec) * 1e3 + static_cast<double>(time.tv_nsec) / 1e6;
}

double AgentProcess::memory_kib(const std::string& line) const {
  std::string text;
  std::getline(std::ifstream(std::format("/proc/{}/smaps_rollup", pid_)), text, '\0');
  return static_cast<double>(number_after(text, "\n" + line));
}

void AgentProcess::wait_until_quiet() const {
  for (int look = 0; look < 300; ++look) {
    const double before = worked_ms();
    std::this_thread::sleep_for(std::chrono::milliseconds(200));
    if (worked_ms() - before < 4) return;
  }
  give_up("an agent does not come to rest: see its log");
}

}  // namespace steppe::bench
