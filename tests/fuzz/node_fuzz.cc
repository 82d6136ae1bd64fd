#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <string>

#include "init/boot/machine_clock.h"
#include "init/machine/kernel_arguments.h"
#include "init/machine/network/lease.h"
#include "init/machine/node/agent_command.h"
#include "init/machine/node/configure.h"
#include "init/machine/node/console_line.h"
#include "init/machine/node/time_command.h"
#include "init/machine/ntp/reading.h"

// The first byte says what the rest is: a line typed on a console, time servers, the agent's environment, a command line whose links
// are followed, two sources and what they make together, what DHCP servers and routers told.
extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace steppe;
  if (size == 0) return 0;
  const std::string rest(reinterpret_cast<const char*>(data) + 1, size - 1);
  switch (data[0] % 6) {
    case 0: {
      Result<node::ConsoleLine> line = node::read_console_line(rest);
      if (line.ok() && line->kind == node::ConsoleLine::Kind::kAddress && line->link.addresses.size() != (line->link.dhcp ? 0 : 1)) std::abort();
      if (line.ok()) (void)node::with_typed({}, *line);
      return 0;
    }
    case 1: {
      for (const std::string& host : node::time_hosts(rest)) {
        if (host.starts_with('-') || host.find_first_of(" \"") != host.npos) std::abort();  // it becomes an argument
      }
      (void)ntp::read_finding(rest);
      // What a server answers, and what follows from it.
      const WallTime earliest{boot::kSourceEpoch * 1'000'000'000};
      Result<ntp::Answer> answer = ntp::read_answer(as_bytes(rest), 0, earliest);
      if (!answer.ok() || answer->kind != ntp::Answer::Kind::kTime) return 0;
      Result<ntp::Reading> reading = ntp::reading_of({1'000'000'000}, *answer, {1'100'000'000});
      if (!reading.ok()) return 0;
      const ntp::Finding finding{ntp::Finding::Kind::kTime, *reading, std::chrono::seconds(2)};
      if (answer->left < earliest || finding.reading.error < Duration(0) || !ntp::read_finding(ntp::write_finding(finding)).ok()) std::abort();
      return 0;
    }
    case 2: {
      for (const std::string& line : node::read_environment(rest)) {
        if (line.starts_with("LD_") || line.starts_with("PATH=")) std::abort();
      }
      return 0;
    }
    case 3: {
      Result<std::vector<machine::Setting>> settings = machine::parse_command_line(rest);
      if (!settings.ok()) return 0;
      const machine::MachineFacts facts{{"02:00:5e:10:00:01", "02:00:5e:10:00:02"}, "12345678-abcd-0000-0000-0123456789ab", "Google"};
      Result<std::vector<machine::RemoteSource>> sources = machine::remote_sources(*settings, facts);
      for (const machine::RemoteSource& source : sources.ok() ? *sources : std::vector<machine::RemoteSource>()) {
        const bool safe = source.kind != machine::RemoteSource::Kind::kUrl || source.url.starts_with("https://") || source.sha256.size() == 64;
        if (!safe || (source.trust != machine::Trust::kRemote && source.sha256.empty())) std::abort();
      }
      return 0;
    }
    case 4: {
      node::RawSources sources;
      const size_t half = rest.find('\0');
      sources.command_line = rest.substr(0, half);
      if (half != rest.npos) sources.documents.push_back({machine::Origin::kHttpByMac, machine::Trust::kRemote, "x", rest.substr(half + 1)});
      const node::Configuration found = node::configure(sources);
      if (found.complete && !machine::names_machine(found.config) && rest.find("standalone") == rest.npos) std::abort();
      (void)node::agent_files(found.config, "/run/steppe", true);
      return 0;
    }
    default: {
      const Result<std::vector<network::Lease>> leases = network::read_leases(rest);
      if (!leases.ok()) return 0;
      for (const network::Lease& lease : *leases) {
        if (std::max({lease.dns.size(), lease.search.size(), lease.ntp.size()}) > network::kMaxServers) std::abort();
      }
      // Nothing but names and addresses reaches the C library, whatever was told.
      const std::string lines = network::resolv_conf({}, *leases);
      if (lines.find_first_not_of("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.:-%_ \n") != lines.npos) std::abort();
      return 0;
    }
  }
}
