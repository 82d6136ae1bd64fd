#include "init/machine/encryption/luks.h"

#include <sys/mman.h>
#include <unistd.h>

#include <cerrno>
#include <format>

#include "init/base/text.h"
#include "init/sys/kernel/beneath.h"

namespace steppe::encryption {
namespace {

constexpr Duration kRunLimit = std::chrono::seconds(60);
constexpr int kWrongPassphrase = 2;  // cryptsetup(8), "Return codes"

std::string mapper_name(const std::string& partition) {
  return storage::opened_path(partition).substr(storage::kMapperDirectory.size());
}

}  // namespace

Result<> Luks::format(const std::string& partition) {
  // The key is too long to guess, so a slow derivation would only cost time and memory at each start.
  return run_with_key({"luksFormat", "--type=luks2", "--cipher=aes-xts-plain64", "--key-size=512", "--sector-size=4096",
                       "--pbkdf=pbkdf2", "--hash=sha256", "--pbkdf-force-iterations=1000", partition});
}

Result<> Luks::open(const std::string& partition) {
  return run_with_key({"open", "--type=luks2", "--allow-discards", partition, mapper_name(partition)});
}

Result<> Luks::close(const std::string& partition) { return run({"close", mapper_name(partition)}); }

Result<> Luks::test_key(const std::string& partition) {
  return run_with_key({"open", "--type=luks2", "--test-passphrase", partition});
}

// The key is in no argument and under no name that outlives this process.
Result<> Luks::run_with_key(std::vector<std::string> arguments) {
  const kernel::Fd file(::memfd_create("disk key", MFD_CLOEXEC));
  if (!file) return Error::from_errno(errno, "memfd_create");
  STEPPE_TRY_VOID(kernel::write_all(file, "the key's file", as_bytes(key_.reveal())));
  arguments.insert(arguments.begin(), std::format("--key-file=/proc/{}/fd/{}", ::getpid(), file.get()));
  return run(std::move(arguments));
}

Result<> Luks::run(std::vector<std::string> arguments) {
  // Nobody else uses the volumes meanwhile.
  arguments.insert(arguments.begin(), {"--batch-mode", "--disable-locks"});
  Result<storage::ProgramEnd> end = hardware_.run(kCryptsetup, arguments, kRunLimit);
  if (!end.ok() && end.error().code() == Code::kNotFound) return {Code::kUnsupported, "this image has no cryptsetup"};
  if (!end.ok()) return std::move(end).error();
  if (end->signal != 0) return {Code::kIo, std::format("cryptsetup was ended by signal {}", end->signal)};
  if (end->code == kWrongPassphrase) return {Code::kDenied, "it is encrypted with another key"};
  if (end->code == 0) return {};
  return {Code::kIo, std::format("cryptsetup ended with {}: {}", end->code, trim(end->text).substr(0, 160))};
}

}  // namespace steppe::encryption
