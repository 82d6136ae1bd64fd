#include "image/build/nvidia_packages.h"

#include <algorithm>
#include <format>
#include <utility>

#include "init/base/text.h"

namespace steppe::build {
namespace {

using Offers = std::vector<spec::LockedPackage>;

// "1:580.95.05-1" -> "580.95.05"
std::string_view driver_version(std::string_view version) {
  version.remove_prefix(version.find(':') + 1);
  return version.substr(0, version.find_first_not_of("0123456789."));
}

// "  libcuda1 | 550.163.01-2 | http://mirror.example.org/debian trixie/non-free amd64 Packages". Each package's
// versions come newest first.
Offers read_offers(std::string_view versions) {
  Offers offers;
  for (const std::string_view line : split(versions, '\n')) {
    const std::vector<std::string_view> columns = split(line, '|');
    if (columns.size() != 3 || !columns[2].ends_with(" Packages")) continue;
    offers.push_back({.role = spec::Role::kNvidia,
                      .name = std::string(trim(columns[0])),
                      .version = std::string(trim(columns[1])),
                      .architecture = {},
                      .digest = {}});
  }
  return offers;
}

Result<Offers> packages_of_version(const spec::NvidiaPackages& wanted, const Offers& offers, std::string_view version) {
  Offers chosen;
  const auto take = [&](const std::string& name) {
    const auto offer = std::ranges::find_if(offers, [&](const spec::LockedPackage& one) {
      return one.name == name && driver_version(one.version) == version;
    });
    if (offer != offers.end() && !std::ranges::contains(chosen, *offer)) chosen.push_back(*offer);
    return offer != offers.end();
  };
  const auto lacks = [&](const std::string& names) {
    return Error(Code::kNotFound, std::format("version {} has no package {}", version, names));
  };

  for (const spec::TextList& names : wanted.sources) {
    if (!std::ranges::any_of(names, take)) return lacks(join(names, " or "));
  }
  for (const spec::TextList& names : wanted.files) {
    if (!take(names.front())) return lacks(names.front());
    for (const std::string& name : names) take(name);
  }
  return chosen;
}

}  // namespace

Result<Offers> choose_nvidia_packages(const spec::NvidiaPackages& wanted, std::string_view branch,
                                      std::string_view versions) {
  const Offers offers = read_offers(versions);
  const std::string prefix = std::format("{}.", branch);
  const spec::TextList leading = wanted.files.empty() ? wanted.sources.front() : std::vector{wanted.files[0][0]};

  Result<Offers> newest(Code::kNotFound, std::format("there is no package {}{}{}", join(leading, " or "),
                                                     branch.empty() ? "" : " of version ", branch));
  bool is_first = true;
  for (const spec::LockedPackage& offer : offers) {
    const std::string_view version = driver_version(offer.version);
    if (!std::ranges::contains(leading, offer.name)) continue;
    if (!branch.empty() && version != branch && !version.starts_with(prefix)) continue;

    Result<Offers> chosen = packages_of_version(wanted, offers, version);
    if (chosen.ok()) return chosen;
    if (std::exchange(is_first, false)) newest = std::move(chosen);
  }
  return newest;
}

}  // namespace steppe::build
