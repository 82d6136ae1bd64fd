#include "agent/fetch/digested_file.h"

#include <openssl/evp.h>

#include <algorithm>
#include <array>
#include <functional>

#include "init/base/text.h"
#include "init/sys/kernel/file_access.h"

namespace steppe::client {
namespace {

constexpr Bytes kLeftFreeByDownload = Bytes::mib(64);

}  // namespace

void DigestedFile::Free::operator()(evp_md_ctx_st* context) const { EVP_MD_CTX_free(context); }

Result<DigestedFile> DigestedFile::open(const PartialDownload& partial, const Clock& clock, std::string digest) {
  STEPPE_TRY(PartialFile saved, partial.open(clock));
  saved.trust_digest();

  DigestedFile file(std::move(saved), std::move(digest));
  STEPPE_TRY_VOID(file.begin_digest());
  STEPPE_TRY_VOID(file.file_.replay(std::bind_front(&DigestedFile::add_to_digest, &file)));
  return file;
}

Result<> DigestedFile::clear(const PartialDownload& partial, const Clock& clock) {
  STEPPE_TRY(PartialFile saved, partial.open(clock));
  return saved.start_over("");
}

Result<> DigestedFile::begin_digest() {
  context_.reset(EVP_MD_CTX_new());
  if (context_ && EVP_DigestInit_ex(context_.get(), EVP_sha256(), nullptr) == 1) return {};
  return {Code::kUnsupported, "SHA-256 is not available"};
}

Result<> DigestedFile::add_to_digest(ByteView bytes) {
  if (EVP_DigestUpdate(context_.get(), bytes.data(), bytes.size()) == 1) return {};
  return {Code::kUnsupported, "SHA-256 is not available"};
}

bool DigestedFile::is_whole() const {
  const Context copy(EVP_MD_CTX_dup(context_.get()));
  std::array<unsigned char, 32> found{};
  return copy && EVP_DigestFinal_ex(copy.get(), found.data(), nullptr) == 1 &&
         digest_ == "sha256:" + hex(std::as_bytes(std::span(found)));
}

Result<> DigestedFile::append(ByteView bytes) {
  STEPPE_TRY(const kernel::FileSystemUsage disk, kernel::file_system_usage(file_.data()));
  if (disk.available < bytes.size() + std::min(kLeftFreeByDownload.count, disk.total / 10))
    return {Code::kExhausted, "the disk is full"};

  STEPPE_TRY_VOID(file_.append(bytes));
  return add_to_digest(bytes);
}

Result<> DigestedFile::start_over() {
  STEPPE_TRY_VOID(file_.start_over(kCheckedByDigest));
  return begin_digest();
}

}  // namespace steppe::client
