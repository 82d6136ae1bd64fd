#include "image/build/sources.h"

#include <algorithm>
#include <format>
#include <vector>

#include "init/base/text.h"

namespace steppe::build {
namespace {

struct Source {
  std::string uri, release, options;  // "http://mirror.example.org/debian", "trixie", "[signed-by=/usr/share/keyrings/…] "
};

// Those with the component main; apt prints a line for each kind of list.
std::vector<Source> main_sources(std::string_view text) {
  std::vector<Source> out;
  for (const std::string_view line : split(text, '\n')) {
    const auto columns = split(line, ' ');
    if (columns.size() < 4 || columns[2] != "main") continue;
    std::string_view uri = columns[0];
    while (uri.ends_with('/')) uri.remove_suffix(1);
    if (std::ranges::any_of(out, [&](const Source& one) { return one.uri == uri && one.release == columns[1]; })) continue;
    out.push_back({std::string(uri), std::string(columns[1]), columns[3].starts_with('/') ? std::format("[signed-by={}] ", columns[3]) : ""});
  }
  return out;
}

}  // namespace

Result<std::string> more_sources(std::string_view text, const spec::Archive& archive) {
  const std::vector<Source> sources = main_sources(text);
  if (sources.empty()) return Error(Code::kNotFound, "apt's sources name no archive with the component main, so there is none to take packages from");
  const std::string components = join(archive.components, " ");
  std::string out;
  for (const Source& one : sources) {
    if (!components.empty()) out += std::format("deb {}{} {} {}\n", one.options, one.uri, one.release, components);
  }
  const auto is_backports = [](const Source& one) { return one.release.ends_with("-backports"); };
  const auto stable = std::ranges::find_if(sources, [](const Source& one) { return !one.release.contains('-'); });
  if (archive.backports && stable != sources.end() && std::ranges::none_of(sources, is_backports))
    out += std::format("deb {}{} {}-backports main\n", stable->options, stable->uri, stable->release);
  const bool has_security = std::ranges::any_of(sources, [](const Source& one) { return one.release.ends_with("-security"); });
  if (archive.security ? archive.security->empty() : has_security) return out;
  auto debian = std::ranges::find_if(sources, [](const Source& one) { return !one.release.contains('-') && one.uri.ends_with("/debian"); });
  if (debian == sources.end() && archive.security) debian = sources.begin();
  if (debian == sources.end())
    return Error(Code::kNotFound, "apt's sources name no archive whose address ends with /debian, beside which its security updates would be: the spec has to say "
                                  "where they are, archive { security = \"http://mirror.example.org/debian-security\" }, or \"\" for none");
  return out + std::format("deb {}{} {}-security main{}{}\n", debian->options, archive.security.value_or(debian->uri + "-security"), debian->release,
                           components.empty() ? "" : " ", components);
}

}  // namespace steppe::build
