#include "agent/client/containers/name_files.h"

#include <algorithm>
#include <format>

#include "init/base/text.h"

namespace steppe::client {

DnsSettings parse_resolv_conf(std::string_view text) {
  DnsSettings out;
  for (const std::string_view raw : split(text, '\n')) {
    std::string line(trim(raw.substr(0, raw.find_first_of("#;"))));
    std::ranges::replace(line, '\t', ' ');
    std::vector<std::string> words;
    for (const std::string_view word : split(line, ' ')) {
      if (!word.empty()) words.emplace_back(word);
    }
    if (words.size() < 2) continue;
    if (words[0] == "nameserver") out.servers.push_back(words[1]);
    if (words[0] == "search" || words[0] == "domain") out.searches.assign(words.begin() + 1, words.end());
    if (words[0] == "options") out.options.insert(out.options.end(), words.begin() + 1, words.end());
  }
  return out;
}

void keep_reachable_servers(DnsSettings& settings, bool ipv6) {
  std::erase_if(settings.servers, [&](const std::string& server) {
    return server.starts_with("127.") || server == "::1" || server.contains('%') || (!ipv6 && server.contains(':'));
  });
}

std::string resolv_conf_text(const DnsSettings& host, const DnsSettings& wanted) {
  std::string out;
  const auto line = [&](std::string_view key, std::string value) {
    std::ranges::replace(value, '\n', ' ');
    if (!value.empty() && value != ".") out += std::format("{} {}\n", key, value);
  };
  for (const std::string& server : wanted.servers.empty() ? host.servers : wanted.servers) line("nameserver", server);
  line("search", join(wanted.searches.empty() ? host.searches : wanted.searches, " "));
  line("options", join(wanted.options.empty() ? host.options : wanted.options, " "));
  return out;
}

std::string own_hosts_text(const std::string& hostname, const std::vector<std::string>& addresses) {
  std::string out =
      "127.0.0.1\tlocalhost\n::1\tlocalhost ip6-localhost ip6-loopback\nfe00::0\tip6-localnet\n"
      "ff00::0\tip6-mcastprefix\nff02::1\tip6-allnodes\nff02::2\tip6-allrouters\n";
  for (const std::string& address : addresses) out += std::format("{}\t{}\n", address, hostname);
  return out;
}

std::string extra_hosts_text(const std::vector<std::string>& entries, const std::string& gateway) {
  std::string out;
  for (const std::string& entry : entries) {
    const size_t colon = entry.find_first_of(":=");
    const std::string address = entry.substr(colon + 1);
    out += std::format("{}\t{}\n", address == "host-gateway" ? gateway : address, entry.substr(0, colon));
  }
  return out;
}

}  // namespace steppe::client
