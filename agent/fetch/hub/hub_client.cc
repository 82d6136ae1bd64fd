#include "agent/fetch/hub/hub_client.h"

#include <openssl/evp.h>

#include <algorithm>
#include <array>
#include <format>

#include "agent/fetch/hub/hub_answers.h"
#include "agent/lib/url/percent_encoding.h"
#include "agent/model/hub/model_files.h"
#include "init/base/text.h"
#include "init/io/scope.h"

namespace steppe::hub {
namespace {

constexpr Bytes kMaxAnswer = Bytes::mib(8);
constexpr int kMaxPages = 50;  // of 1,000 entries each
// The Hub has no SHA-256 of a file outside LFS, so the lookup reads those. It keeps files above 10 MB in LFS.
constexpr Bytes kMaxHashed = Bytes::mib(64);
constexpr int kReadsAtOnce = 4;
constexpr size_t kFilesNamed = 8;

Result<std::string> hash_of(const EVP_MD* kind, std::string_view text) {
  std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
  unsigned size = 0;
  if (EVP_Digest(text.data(), text.size(), digest.data(), &size, kind, nullptr) != 1)
    return Error(Code::kUnsupported, "this node cannot compute a file's digest");
  return hex(std::as_bytes(std::span(digest).first(size)));
}

std::string shown_path(const ListedFile& file) { return percent_encode(file.path.substr(0, 200), "-._~/ ${}"); }

Error nothing_selected(const std::vector<ListedFile>& all) {
  std::vector<std::string> names;
  for (size_t i = 0; i < std::min(all.size(), kFilesNamed); ++i) names.push_back(shown_path(all[i]));
  if (all.size() > kFilesNamed) names.push_back(std::format("and {} more", all.size() - kFilesNamed));
  return {Code::kNotFound, std::format("no file matches the path and the options include and exclude. The model has {}",
                                       all.empty() ? "none" : join(names, ", "))};
}

Result<std::vector<ListedFile>> select_files(const std::vector<ListedFile>& all, const Selection& selection) {
  std::vector<ListedFile> files;
  uint64_t hashed_bytes = 0;
  for (const ListedFile& file : all) {
    if (!selection.selects(file.path)) continue;
    if (!is_safe_path(file.path))
      return Error(Code::kInvalid, std::format("the name \"{}\" is not safe for a file: exclude it", shown_path(file)));

    if (file.lfs_sha256.empty()) hashed_bytes += std::min(file.size, kMaxHashed.count + 1);
    files.push_back(file);
  }

  constexpr std::string_view kAdvice = "choose fewer with the options include and exclude";
  if (files.empty()) return nothing_selected(all);
  if (std::ssize(files) > kMaxFiles)
    return Error(Code::kExhausted, std::format("{} files match, at most {} may: {}", files.size(), kMaxFiles, kAdvice));
  if (hashed_bytes > kMaxHashed.count) {
    return Error(Code::kExhausted,
                 std::format("the files outside LFS have more than {} MiB: {}", kMaxHashed.count >> 20, kAdvice));
  }

  std::ranges::sort(files, {}, &ListedFile::path);
  return files;
}

class Lookup {
 public:
  Lookup(io::Loop& loop, client::Connector& connector, Question question, io::Deadline deadline)
      : loop_(loop),
        connector_(connector),
        question_(std::move(question)),
        repository_{question_.endpoint, question_.source.selection.repository},
        deadline_(std::move(deadline)) {}

  io::Task<Result<schema::ModelPin>> run() {
    const std::string revision = api_url("revision/" + percent_encode(question_.source.revision));
    STEPPE_CO_TRY(const Answer model, co_await get(revision, kMaxAnswer));
    STEPPE_CO_TRY(const std::string commit, read_commit(model.body));
    pin_.set_commit(commit);

    STEPPE_CO_TRY(const std::vector<ListedFile> all, co_await list_files());
    STEPPE_CO_TRY(files_, select_files(all, question_.source.selection));
    STEPPE_CO_TRY_VOID(co_await check_access());
    if (commit == question_.known_commit) co_return pin_;

    for (const ListedFile& listed : files_) {
      schema::ModelFile& file = *pin_.add_files();
      file.set_path(listed.path);
      file.set_size(listed.size);
      file.set_digest("sha256:" + listed.lfs_sha256);
    }

    io::Scope readers(loop_);
    for (int i = 0; i < kReadsAtOnce; ++i) readers.spawn(hash_waiting_files());
    co_await readers.join();
    STEPPE_CO_TRY_VOID(hashed_);
    STEPPE_CO_TRY_VOID(check_pin(pin_).wrap("the Hub's list of files"));
    co_return pin_;
  }

 private:
  struct Answer {
    int status = 0;
    client::HttpHeaders headers;
    std::string body;
  };
  enum class Part : uint8_t { kWhole, kFirstByte };

  std::string api_url(const std::string& rest) const {
    return std::format("{}/api/models/{}/{}", repository_.endpoint, repository_.name, rest);
  }

  io::Task<Result<Answer>> get(std::string url, Bytes limit, Part part = Part::kWhole) {
    Answer answer;
    bool is_from_hub = false;
    client::HttpGetRequest request;
    STEPPE_CO_TRY(request.url, Url::parse(url).wrap(kEndpointVariable));
    request.max_body = limit;
    request.connections = &connections_;
    if (!question_.token.empty()) request.headers["Authorization"] = "Bearer " + question_.token.reveal();
    if (part == Part::kFirstByte) request.public_headers["Range"] = "bytes=0-0";
    request.on_head = [&, hub = request.url](const Url& from, int status, const client::HttpHeaders& headers) {
      is_from_hub = from.same_origin(hub);
      answer.status = status;
      answer.headers = headers;
    };

    const auto take = [&answer](ByteView bytes) {
      answer.body += as_text(bytes);
      return Result<>();
    };
    const Result<client::HttpAnswer> got = co_await client::http_get(connector_, std::move(request), take, deadline_);
    // A server that ignores the range begins to send the whole file.
    if (got.ok() || (part == Part::kFirstByte && answer.status / 100 == 2)) co_return answer;

    const Token token = question_.token.empty() ? Token::kAbsent : Token::kSent;
    const std::string meaning = is_from_hub ? explain_refusal(answer.status, answer.headers, token) : "";
    co_return meaning.empty() ? got.error() : Error(got.error().code(), meaning);
  }

  // Only the query of a link is followed. A mirror may pass on the Hub's own links, and the token is for one origin.
  io::Task<Result<std::vector<ListedFile>>> list_files() {
    std::vector<ListedFile> all;
    std::string query = "?recursive=true&expand=false";
    for (int pages = 0; !query.empty(); ++pages) {
      if (pages == kMaxPages)
        co_return Error(Code::kExhausted, std::format("the list of files has more than {} pages", kMaxPages));

      STEPPE_CO_TRY(const Answer page, co_await get(api_url("tree/" + pin_.commit() + query), kMaxAnswer));
      STEPPE_CO_TRY(std::vector<ListedFile> files, read_listing(page.body));
      std::ranges::move(files, std::back_inserter(all));
      query = next_page_query(client::header_in(page.headers, "link"));
    }
    co_return all;
  }

  // A gated model shows its list and its README to anybody, but not its weights.
  io::Task<Result<>> check_access() {
    const ListedFile& largest = *std::ranges::max_element(files_, {}, &ListedFile::size);
    if (largest.size == 0) co_return Result<>();

    STEPPE_CO_TRY_VOID(co_await get(repository_.url_of(pin_.commit(), largest.path), Bytes(1), Part::kFirstByte));
    co_return Result<>();
  }

  io::Task<Result<>> hash_file(const ListedFile& listed, schema::ModelFile& file) {
    const std::string url = repository_.url_of(pin_.commit(), listed.path);
    STEPPE_CO_TRY(const Answer answer, co_await get(url, Bytes(listed.size + 1)));

    const std::string blob = std::format("blob {}{}{}", answer.body.size(), '\0', answer.body);
    STEPPE_CO_TRY(const std::string blob_id, hash_of(EVP_sha1(), blob));
    if (blob_id != listed.blob_id)
      co_return Error(Code::kCorrupt, std::format("{} has arrived with other content than the Hub lists", listed.path));

    STEPPE_CO_TRY(const std::string sha256, hash_of(EVP_sha256(), answer.body));
    file.set_digest("sha256:" + sha256);
    co_return Result<>();
  }

  io::Task<void> hash_waiting_files() {
    while (next_file_ < pin_.files_size() && hashed_.ok()) {
      const int index = next_file_++;
      const ListedFile& listed = files_[static_cast<size_t>(index)];
      if (!listed.lfs_sha256.empty()) continue;

      Result<> hashed = co_await hash_file(listed, *pin_.mutable_files(index));
      if (hashed_.ok()) hashed_ = std::move(hashed);
    }
  }

  io::Loop& loop_;
  client::Connector& connector_;
  const Question question_;
  const Repository repository_;
  const io::Deadline deadline_;
  client::IdleConnections connections_;

  schema::ModelPin pin_;
  std::vector<ListedFile> files_;  // in the order of the pin's
  int next_file_ = 0;
  Result<> hashed_;  // the first failure
};

}  // namespace

io::Task<Result<schema::ModelPin>> find_pin(io::Loop& loop, client::Connector& connector, Question question,
                                            io::Deadline deadline) {
  Lookup lookup(loop, connector, std::move(question), std::move(deadline));
  co_return co_await lookup.run();
}

}  // namespace steppe::hub
