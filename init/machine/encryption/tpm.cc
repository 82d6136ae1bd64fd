// The four commands that sealing takes. Structures and numbers are those of the TPM 2.0 Library Specification, parts
// 2 (Structures) and 3 (Commands). Integers are big-endian; a TPM2B is a 16-bit size followed by that many bytes.
#include "init/machine/encryption/tpm.h"

#include <fcntl.h>

#include <format>

#include "init/base/bytes.h"
#include "init/sys/kernel/descriptor_io.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::encryption {
namespace {

struct Command {
  uint32_t code;
  const char* name;
};
constexpr Command kCreatePrimary{0x131, "CreatePrimary"}, kCreate{0x153, "Create"}, kLoad{0x157, "Load"},
    kUnseal{0x15e, "Unseal"};

constexpr uint32_t kWithSessions = 0x8002, kOwnerHierarchy = 0x40000001, kPasswordSession = 0x40000009;
constexpr uint32_t kAes = 0x06, kKeyedHash = 0x08, kSha256 = 0x0b, kNull = 0x10, kEcc = 0x23, kCfb = 0x43, kP256 = 3;
constexpr uint32_t kFixedTpm = 1U << 1, kFixedParent = 1U << 4, kMadeInTpm = 1U << 5, kUserWithAuth = 1U << 6,
                   kNoLockout = 1U << 10, kRestricted = 1U << 16, kDecrypt = 1U << 17;
// Without kNoLockout each power cut counts as a guessed password, and a few of them lock the TPM.
constexpr uint32_t kBoundToTpm = kFixedTpm | kFixedParent | kUserWithAuth | kNoLockout;
constexpr size_t kHeaderBytes = 10, kMaxResponse = 4096;

std::string u16(size_t value) { return {static_cast<char>(value >> 8), static_cast<char>(value)}; }
std::string u32(size_t value) { return u16(value >> 16) + u16(value); }
std::string sized(std::string_view bytes) { return u16(bytes.size()).append(bytes); }

// Takes fields off the front of a response.
Result<std::string_view> take(std::string_view& rest, size_t bytes) {
  if (rest.size() < bytes) return Error(Code::kCorrupt, "the TPM's response is cut short");
  const std::string_view out = rest.substr(0, bytes);
  rest.remove_prefix(bytes);
  return out;
}

Result<uint32_t> take_number(std::string_view& rest, size_t bytes) {
  STEPPE_TRY(const std::string_view field, take(rest, bytes));
  uint32_t out = 0;
  for (const char byte : field) out = out << 8 | static_cast<uint8_t>(byte);
  return out;
}

Result<std::string_view> take_sized(std::string_view& rest) {
  STEPPE_TRY(const uint32_t size, take_number(rest, 2));
  return take(rest, size);
}

Error refusal(const Command& command, uint32_t response_code) {
  // A code of format one (bit 7) also says which handle, session or parameter it is about.
  const uint32_t error = (response_code & 0x80) != 0 ? response_code & 0xbf : response_code;
  constexpr uint32_t kHierarchy = 0x85, kAuthFail = 0x8e, kIntegrity = 0x9f, kBadAuth = 0xa2;
  if (error == kIntegrity) return {Code::kDenied, "the key was sealed by another TPM, or this one was cleared"};
  if (error == kAuthFail || error == kBadAuth) return {Code::kDenied, "the TPM has an owner password"};
  if (error == kHierarchy) return {Code::kDenied, "the TPM's storage hierarchy is turned off in the firmware"};
  return {Code::kIo, std::format("the TPM answers {} with error {:#x}", command.name, response_code)};
}

// Runs a command on one handle whose password is empty. Returns the response without its header.
Result<Secret> call(Tpm& tpm, const Command& command, uint32_t handle, std::string_view parameters) {
  const std::string session = u32(kPasswordSession) + sized("") + '\0' + sized("");
  const std::string body = u32(handle) + u32(session.size()) + session + std::string(parameters);
  STEPPE_TRY(const Secret response,
             tpm.transact(u16(kWithSessions) + u32(kHeaderBytes + body.size()) + u32(command.code) + body));
  std::string_view rest = response.reveal();
  STEPPE_TRY_VOID(take(rest, 6));  // tag and size
  STEPPE_TRY(const uint32_t response_code, take_number(rest, 4));
  if (response_code != 0) return refusal(command, response_code);
  return Secret(std::string(rest));
}

Result<uint32_t> handle_of(const Result<Secret>& response) {
  if (!response.ok()) return response.error();
  std::string_view rest = response->reveal();
  return take_number(rest, 4);
}

// The parameters of Create and CreatePrimary: no password, no outside data, no PCRs.
std::string creation(std::string_view data, std::string_view public_area) {
  return sized(sized("") + sized(data)) + sized(public_area) + sized("") + u32(0);
}

// The TPM derives the same key from its seed and this template each time. The template is therefore part of the
// stored format: with another one, no sealed key opens.
Result<uint32_t> primary_key(Tpm& tpm) {
  const std::string public_area = u16(kEcc) + u16(kSha256) + u32(kBoundToTpm | kMadeInTpm | kRestricted | kDecrypt) +
                                  sized("") + u16(kAes) + u16(128) + u16(kCfb) + u16(kNull) + u16(kP256) + u16(kNull) +
                                  sized("") + sized("");
  return handle_of(call(tpm, kCreatePrimary, kOwnerHierarchy, creation("", public_area)));
}

// The kernel runs the command during the write, with the time limits of the TPM's specification.
class TpmDevice final : public Tpm {
 public:
  explicit TpmDevice(kernel::Fd device) : device_(std::move(device)) {}

  Result<Secret> transact(std::string_view command) override {
    STEPPE_TRY_VOID(kernel::write_now(device_.get(), as_bytes(command)).wrap("write to the TPM"));
    std::string response(kMaxResponse, '\0');
    STEPPE_TRY(const size_t size,
               kernel::read_now(device_.get(), std::as_writable_bytes(std::span(response))).wrap("read from the TPM"));
    response.resize(size);
    return Secret(std::move(response));
  }

 private:
  kernel::Fd device_;
};

}  // namespace

Result<std::unique_ptr<Tpm>> open_machine_tpm() {
  Result<kernel::Fd> device = kernel::open_host("/dev/tpmrm0", O_RDWR);
  if (device.ok()) return std::unique_ptr<Tpm>(std::make_unique<TpmDevice>(*std::move(device)));
  if (device.error().code() != Code::kNotFound) return std::move(device).error();
  return Error(Code::kUnsupported, "this machine has no TPM 2.0, or it is turned off in the firmware");
}

Result<Sealed> seal(Tpm& tpm, const Secret& secret) {
  STEPPE_TRY(const uint32_t parent, primary_key(tpm));
  const std::string public_area =
      u16(kKeyedHash) + u16(kSha256) + u32(kBoundToTpm) + sized("") + u16(kNull) + sized("");
  STEPPE_TRY(const Secret response, call(tpm, kCreate, parent, creation(secret.reveal(), public_area)));
  std::string_view rest = response.reveal();
  STEPPE_TRY_VOID(take(rest, 4));  // the size of the parameters
  Sealed out;
  STEPPE_TRY(out.private_area, take_sized(rest));
  STEPPE_TRY(out.public_area, take_sized(rest));
  return out;
}

Result<Secret> unseal(Tpm& tpm, const Sealed& sealed) {
  STEPPE_TRY(const uint32_t parent, primary_key(tpm));
  STEPPE_TRY(const uint32_t object,
             handle_of(call(tpm, kLoad, parent, sized(sealed.private_area) + sized(sealed.public_area))));
  STEPPE_TRY(const Secret response, call(tpm, kUnseal, object, ""));
  std::string_view rest = response.reveal();
  STEPPE_TRY_VOID(take(rest, 4));  // the size of the parameters
  STEPPE_TRY(const std::string_view data, take_sized(rest));
  return Secret(std::string(data));
}

}  // namespace steppe::encryption
