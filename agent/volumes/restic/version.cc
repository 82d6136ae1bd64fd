#include "agent/volumes/restic/version.h"

#include <format>

#include "agent/volumes/restic/program.h"
#include "init/base/text.h"

namespace steppe::restic {

std::optional<Version> parse_version(std::string_view output) {
  const std::vector<std::string_view> words = split(trim(output), ' ');
  if (words.size() < 2 || words[0] != "restic") return std::nullopt;
  const std::vector<std::string_view> numbers = split(words[1], '.');
  if (numbers.size() < 2) return std::nullopt;

  const Result<uint64_t> major = parse_uint(numbers[0]), minor = parse_uint(numbers[1]);
  if (!major.ok() || !minor.ok()) return std::nullopt;
  return Version{*major, *minor};
}

Result<> check_version(Version version) {
  if (version >= kOldestVersion) return {};
  return {Code::kUnsupported,
          std::format("restic {}.{} is too old for backups and restores: put {}.{} or later into /usr/local/bin",
                      version.major, version.minor, kOldestVersion.major, kOldestVersion.minor)};
}

io::Task<Result<Version>> installed_version(io::Loop& loop, std::stop_token stop) {
  constexpr Duration kLimit = std::chrono::seconds(4);  // The leader gives a node's probe five.
  STEPPE_CO_TRY_VOID(find_program());

  Run run{.arguments = {"version"}, .scratch = "/nonexistent"};  // It writes nothing.
  const Result<std::string> output =
      co_await run_program(loop, std::move(run), io::Deadline::in(loop, kLimit, std::move(stop)));
  co_return parse_version(output.ok() ? *output : "").value_or(kOldestVersion);
}

io::Task<Result<>> check_installed(io::Loop& loop, std::stop_token stop) {
  STEPPE_CO_TRY(const Version version, co_await installed_version(loop, std::move(stop)));
  co_return check_version(version);
}

}  // namespace steppe::restic
