#include "image/fs/compression.h"

#include <zstd.h>

#include <format>
#include <memory>

#include "init/archive/byte_source.h"

namespace steppe::fs {
namespace {
constexpr size_t kStep = 256u << 10;
}  // namespace

Result<std::string> zstd(ByteView bytes, int level) {
  std::string out(ZSTD_compressBound(bytes.size()), '\0');
  std::unique_ptr<ZSTD_CCtx, decltype(&ZSTD_freeCCtx)> context(ZSTD_createCCtx(), ZSTD_freeCCtx);
  ZSTD_CCtx_setParameter(context.get(), ZSTD_c_compressionLevel, level);
  ZSTD_CCtx_setParameter(context.get(), ZSTD_c_checksumFlag, 1);
  const size_t size = ZSTD_compress2(context.get(), out.data(), out.size(), bytes.data(), bytes.size());
  if (ZSTD_isError(size)) return Error(Code::kIo, std::format("zstd: {}", ZSTD_getErrorName(size)));
  out.resize(size);
  return out;
}

bool is_zstd(ByteView bytes) { return bytes.size() >= 4 && load_le<uint32_t>(bytes.data()) == 0xfd2fb528u; }

Result<std::string> unzstd(ByteView bytes, Bytes limit, size_t* used) {
  std::unique_ptr<ZSTD_DCtx, decltype(&ZSTD_freeDCtx)> context(ZSTD_createDCtx(), ZSTD_freeDCtx);
  ZSTD_DCtx_setParameter(context.get(), ZSTD_d_windowLogMax, 27);
  ZSTD_inBuffer in{bytes.data(), bytes.size(), 0};
  std::string out;
  while (true) {
    const size_t before = out.size();
    out.resize(before + kStep);
    ZSTD_outBuffer to{out.data() + before, kStep, 0};
    const size_t hint = ZSTD_decompressStream(context.get(), &to, &in);
    out.resize(before + to.pos);
    if (ZSTD_isError(hint)) return Error(Code::kCorrupt, std::format("zstd: {}", ZSTD_getErrorName(hint)));
    if (out.size() > limit.count) return Error(Code::kExhausted, std::format("zstd: more than {} bytes", limit.count));
    if (hint == 0) break;
    if (to.pos == 0 && in.pos == in.size) return Error(Code::kCorrupt, "zstd: the frame is cut off");
  }
  *used = in.pos;
  return out;
}

bool is_xz(ByteView bytes) { return archive::detect_compression(as_text(bytes)) == archive::Compression::kXz; }

Result<std::string> unxz(ByteView bytes, Bytes limit) {
  archive::MemorySource source(as_text(bytes));
  const auto plain = archive::decompress(source, archive::Compression::kXz);
  std::string out;
  while (true) {
    const size_t before = out.size();
    out.resize(before + kStep);
    STEPPE_TRY(const size_t count, plain->read(std::as_writable_bytes(std::span(out)).subspan(before)));
    out.resize(before + count);
    if (count == 0) return out;
    if (out.size() > limit.count) return Error(Code::kExhausted, std::format("xz: more than {} bytes", limit.count));
  }
}

}  // namespace steppe::fs
