#include "agent/services/proxy/launch/carried_program.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <array>

#include "init/base/bytes.h"
#include "init/sys/kernel/beneath.h"

extern "C" const char steppe_proxy_begin[], steppe_proxy_end[];  // program/embedded.c

namespace steppe::proxy {
namespace {

constexpr const char* kProgramName = "steppe-proxy";
constexpr const char* kProgramLock = "steppe-proxy.lock";

}  // namespace

Result<kernel::Fd> unpack_program(const std::string& directory, std::string_view program) {
  STEPPE_TRY(const kernel::Beneath place, kernel::Beneath::at(directory));
  STEPPE_TRY(const kernel::Fd lock, place.open(kProgramLock, O_RDWR | O_CREAT, 0600));
  if (::flock(lock.get(), LOCK_EX) != 0) return Error::from_errno(errno, "lock steppe-proxy");

  if (place.read(kProgramName, Bytes(program.size())).value_or("") != program)
    STEPPE_TRY_VOID(place.write(kProgramName, as_bytes(program), 0500));
  return place.open(kProgramName, O_RDONLY);
}

Result<> execute_carried_program(const std::string& directory) {
  STEPPE_TRY(const kernel::Fd program, unpack_program(directory, {steppe_proxy_begin, steppe_proxy_end}));

  std::string name = kProgramName;
  const std::array<char*, 2> arguments{name.data(), nullptr};
  ::fexecve(program.get(), arguments.data(), environ);
  return Error::from_errno(errno, "execute steppe-proxy in " + directory);
}

}  // namespace steppe::proxy
