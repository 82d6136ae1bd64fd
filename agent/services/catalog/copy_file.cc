#include "agent/services/catalog/copy_file.h"

#include <format>

#include "init/base/bytes.h"
#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::catalog {
namespace {

constexpr const char* kCopyFile = "catalog-copy";
constexpr Bytes kLargestCopy = Bytes::mib(1024);
constexpr int64_t kCopyBytesEachSecond = 1 << 10;
constexpr int64_t kWriteOverhead = 8 << 10;  // the last block's rest, and the directory
constexpr Duration kWriteCredit = std::chrono::seconds(256), kShortestWritePause = std::chrono::seconds(1);

std::string header_of(std::string_view body) { return std::format("steppe-catalog 1 {}\n", crc32c(as_bytes(body))); }

}  // namespace

std::string encode_copy(const Catalog& catalog) {
  schema::CatalogWatchReply whole;
  whole.set_whole(true);
  whole.mutable_meta()->set_index(catalog.index());
  for (const auto& [id, set] : catalog.sets()) *whole.add_sets() = set;
  whole.mutable_servers()->Add(catalog.servers.begin(), catalog.servers.end());
  *whole.mutable_intentions() = catalog.intentions;
  if (catalog.name_rules.digest() != 0) *whole.mutable_name_rules() = catalog.name_rules;
  if (!catalog.topics.contains(topic::kEverything))
    whole.mutable_selected()->mutable_topics()->Add(catalog.topics.begin(), catalog.topics.end());

  const std::string body = whole.SerializeAsString();
  return header_of(body) + body;
}

Result<Catalog> decode_copy(std::string_view bytes) {
  const size_t header = bytes.find('\n') + 1;  // 0 if there is none
  const std::string_view body = bytes.substr(header);
  schema::CatalogWatchReply whole;
  if (bytes.substr(0, header) != header_of(body) || !whole.ParseFromArray(body.data(), static_cast<int>(body.size())))
    return {Code::kCorrupt, "it is damaged, or of a later version"};

  Catalog catalog;
  catalog.raise_index(whole.meta().index());
  for (schema::ServiceSet& set : *whole.mutable_sets()) catalog.put(std::move(set), whole.meta().index());
  catalog.servers.assign(whole.servers().begin(), whole.servers().end());
  catalog.intentions = whole.intentions();
  catalog.name_rules = whole.name_rules();
  if (whole.has_selected())
    catalog.topics = topic::Set(whole.selected().topics().begin(), whole.selected().topics().end());
  return catalog;
}

Duration WriteBudget::spend(size_t bytes, MonoTime now) {
  const std::chrono::seconds cost((static_cast<int64_t>(bytes) + kWriteOverhead) / kCopyBytesEachSecond);
  repaid_at_ = std::max(repaid_at_, now) + cost;
  return std::max<Duration>(kShortestWritePause, repaid_at_ - now - kWriteCredit);
}

io::Task<std::optional<Catalog>> CopyFile::load() {
  const std::string path = std::format("{}/{}", directory_, kCopyFile);
  const Result<std::string> bytes =
      co_await io::run_blocking(loop_, [&path] { return kernel::read_host_file(path, kLargestCopy); });
  if (!bytes.ok() && bytes.error().code() == Code::kNotFound) co_return std::nullopt;

  Result<Catalog> kept = bytes.ok() ? decode_copy(*bytes) : bytes.error();
  if (kept.ok()) co_return *std::move(kept);

  logger_.warn("the kept copy of the catalogue is not used", {{"path", path}, {"error", kept.error()}});
  co_return std::nullopt;
}

void CopyFile::changed(const Catalog& catalog) {
  current_ = &catalog;
  unwritten_.set();
}

io::Task<size_t> CopyFile::write() {
  unwritten_.reset();
  const std::string bytes = encode_copy(*current_);
  const Result<> written = co_await io::run_blocking(loop_, [&]() -> Result<> {
    STEPPE_TRY(const kernel::Beneath directory, kernel::Beneath::at(directory_));
    return directory.write(kCopyFile, as_bytes(bytes), 0600);
  });
  if (!written.ok()) logger_.warn("the copy of the catalogue is not kept on disk", {{"error", written.error()}});
  co_return bytes.size();
}

io::Task<void> CopyFile::run(std::stop_token stop) {
  WriteBudget budget;
  while (!stop.stop_requested()) {
    const Result<> wanted = co_await unwritten_.wait({.stop = stop});
    if (!wanted.ok()) break;

    const size_t bytes = co_await write();
    (void)co_await io::sleep_for(loop_, budget.spend(bytes, loop_.now()), stop);
  }
  if (unwritten_.is_set()) co_await write();
}

}  // namespace steppe::catalog
