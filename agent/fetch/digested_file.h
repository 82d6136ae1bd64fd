#pragma once

#include <memory>
#include <string>

#include "agent/fetch/partial_downloads.h"
#include "agent/fetch/partial_file.h"

struct evp_md_ctx_st;

namespace steppe::client {

// Continues a partial download inside the agent, and knows after each piece whether the file has its SHA-256 digest. So
// the file's size need not be known, and its end needs no second reading. All calls but the getters block.
class DigestedFile {
 public:
  // Reads what is saved of `partial`. `digest` is "sha256:" and 64 digits. `clock` outlives the result.
  static Result<DigestedFile> open(const PartialDownload& partial, const Clock& clock, std::string digest);
  // Discards what `partial` has.
  static Result<> clear(const PartialDownload& partial, const Clock& clock);

  uint64_t size() const { return file_.size(); }
  bool is_whole() const;

  // kExhausted where the disk would be left nearly full.
  Result<> append(ByteView bytes);
  Result<> start_over();
  Result<> save() { return file_.save(); }

 private:
  struct Free {
    void operator()(evp_md_ctx_st* context) const;
  };
  using Context = std::unique_ptr<evp_md_ctx_st, Free>;

  DigestedFile(PartialFile file, std::string digest) : file_(std::move(file)), digest_(std::move(digest)) {}
  Result<> begin_digest();
  Result<> add_to_digest(ByteView bytes);

  PartialFile file_;
  std::string digest_;
  Context context_;
};

}  // namespace steppe::client
