#include "agent/fetch/artifact_child.h"

#include <fcntl.h>
#include <grp.h>
#include <openssl/evp.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <csignal>
#include <format>
#include <map>
#include <utility>

#include "agent/fetch/artifact_note.h"
#include "agent/fetch/artifact_report.h"
#include "agent/fetch/git_checkout.h"
#include "agent/fetch/http_get.h"
#include "agent/fetch/https_files.h"
#include "agent/fetch/local_source.h"
#include "agent/fetch/partial_file.h"
#include "agent/fetch/resolving_connector.h"
#include "agent/fetch/resuming_get.h"
#include "agent/fetch/s3_signature.h"
#include "init/base/text.h"
#include "init/frame/frame.h"
#include "init/io/epoll_loop.h"
#include "init/io/posix_net.h"
#include "init/io/scope.h"
#include "init/sys/bulk/pacer.h"
#include "init/sys/kernel/file_access.h"
#include "init/sys/kernel/host_file.h"
#include "init/sys/kernel/tree_edit.h"

namespace steppe::client {
namespace {

using Step = ArtifactOrder::Step;

constexpr const char* kPartName = ".steppe-artifact-part";

enum Tag : uint16_t { kSource = 1, kDestination, kMode, kOptions, kHeaders, kInsecure, kMaxBytes, kMaxFiles, kMaxDownload, kTimeLimit, kReadable, kAllocDir, kAllowedPaths, kKeptNote, kFaultNote, kStep, kSpare };

std::string encode_list(const std::vector<std::string>& list) {
  std::string out;
  for (const std::string& one : list) out += one + '\0';
  return out;
}

std::vector<std::string> decode_list(std::string_view text) {
  std::vector<std::string> out;
  for (std::string_view one : split(text, '\0')) {
    if (!one.empty()) out.emplace_back(one);
  }
  return out;
}

std::string encode_map(const std::map<std::string, std::string>& map) {
  std::string out;
  for (const auto& [key, value] : map) out += key + '\0' + value + '\0';
  return out;
}

std::map<std::string, std::string> decode_map(std::string_view text) {
  std::map<std::string, std::string> out;
  std::vector<std::string_view> parts = split(text, '\0');
  for (size_t i = 0; i + 1 < parts.size(); i += 2) out[std::string(parts[i])] = parts[i + 1];
  return out;
}

class Digest {
 public:
  explicit Digest(const std::string& type) : context_(EVP_MD_CTX_new()) {
    const EVP_MD* kind = type == "md5" ? EVP_md5() : type == "sha1" ? EVP_sha1() : type == "sha512" ? EVP_sha512() : EVP_sha256();
    ok_ = context_ != nullptr && EVP_DigestInit_ex(context_, kind, nullptr) == 1;
  }
  ~Digest() { EVP_MD_CTX_free(context_); }
  Digest(const Digest&) = delete;
  void add(ByteView bytes) { ok_ = ok_ && EVP_DigestUpdate(context_, bytes.data(), bytes.size()) == 1; }
  Result<std::string> finish() {
    unsigned char value[EVP_MAX_MD_SIZE];
    unsigned size = 0;
    if (!ok_ || EVP_DigestFinal_ex(context_, value, &size) != 1) return Error(Code::kUnsupported, "this checksum cannot be computed here");
    return hex(std::as_bytes(std::span(value, size)));
  }

 private:
  EVP_MD_CTX* context_;
  bool ok_ = false;
};

class FdSource final : public archive::ByteSource, public archive::RandomSource {
 public:
  FdSource(const kernel::Fd& fd, uint64_t size) : fd_(fd), size_(size) {}
  Result<size_t> read(ByteSpan into) override {
    STEPPE_TRY(size_t n, kernel::read_at(fd_, at_, into));
    at_ += n;
    return n;
  }
  uint64_t size() const override { return size_; }
  Result<size_t> read_at(uint64_t offset, ByteSpan into) override { return kernel::read_at(fd_, offset, into); }

 private:
  const kernel::Fd& fd_;
  uint64_t size_, at_ = 0;
};

// The first pass: what DirectorySink would refuse in the middle is refused before anything is written.
class RehearsalSink final : public ArchiveSink {
 public:
  explicit RehearsalSink(Bytes limit) : limit_(limit), left_(limit) {}
  Result<> directory(const std::string&, uint32_t) override { return {}; }
  Result<> begin_file(const std::string& path, uint32_t) override {
    current_ = &(files_[path] = 0);
    return {};
  }
  Result<> data(ByteView bytes) override { return take(bytes.size()); }
  Result<> end_file() override { return {}; }
  Result<> symlink(const std::string& path, const std::string&) override {
    files_.erase(path);
    return {};
  }
  Result<> hard_link(const std::string& path, const std::string& existing) override {
    auto found = files_.find(existing);
    if (found == files_.end()) return Error(Code::kCorrupt, std::format("archive entry {}: a hard link to {}, which is no file before it", path.substr(0, 200), existing.substr(0, 200)));
    uint64_t size = found->second;
    current_ = &(files_[path] = 0);
    return take(size);
  }

 private:
  Result<> take(uint64_t size) {
    if (size > left_.count) return Error(Code::kExhausted, std::format("the archive unpacks to more than {} bytes", limit_.count));
    left_.count -= size;
    *current_ += size;
    return {};
  }
  Bytes limit_, left_;
  std::map<std::string, uint64_t> files_;  // as many as the archive may have entries
  uint64_t* current_ = nullptr;
};

// The one file of an archive, under the artifact's name. Directories on the way to it do not count.
class OneFileSink final : public ArchiveSink {
 public:
  OneFileSink(ArchiveSink& to, std::string name) : to_(to), name_(std::move(name)) {}
  Result<> directory(const std::string&, uint32_t) override { return {}; }
  Result<> begin_file(const std::string&, uint32_t mode) override {
    if (std::exchange(seen_, true)) return several();
    return to_.begin_file(name_, mode);
  }
  Result<> data(ByteView bytes) override { return to_.data(bytes); }
  Result<> end_file() override { return to_.end_file(); }
  Result<> symlink(const std::string&, const std::string&) override { return several(); }
  Result<> hard_link(const std::string&, const std::string&) override { return several(); }
  void leave_out(std::string what) override { to_.leave_out(std::move(what)); }
  bool seen() const { return seen_; }

 private:
  static Error several() {
    return {Code::kInvalid, "the archive holds more than one file, and mode = \"file\" is for one: leave the mode out to unpack it into a directory, or say archive = \"false\" to keep it packed"};
  }
  ArchiveSink& to_;
  std::string name_;
  bool seen_ = false;
};

Result<> unpack(const ArtifactPlan& plan, const kernel::Fd& from, uint64_t size, ArchiveSink& sink, const archive::Limits& limits) {
  if (plan.one_file) {
    ArtifactPlan whole = plan;
    whole.one_file = false;
    OneFileSink one(sink, plan.file_name);
    STEPPE_TRY_VOID(unpack(whole, from, size, one, limits));
    return one.seen() ? Result<>() : Result<>(Code::kInvalid, "the archive holds no file");
  }
  FdSource source(from, size);
  if (plan.archive == ArchiveKind::kZip) return unpack_zip(source, sink, limits);
  std::unique_ptr<archive::ByteSource> plain = archive::decompress(source, plan.compression);
  return unpack_tar(*plain, sink, limits);
}

// A file that is not unpacked, or one compressed file.
Result<> store_file(const ArtifactPlan& plan, const kernel::Fd& from, uint64_t size, const kernel::Beneath& into, const archive::Limits& limits) {
  FdSource source(from, size);
  std::unique_ptr<archive::ByteSource> plain = archive::decompress(source, plan.compression);
  DirectorySink sink(into, limits.bytes);
  // Executable, because a fetched program is started by its path.
  STEPPE_TRY_VOID(sink.begin_file(plan.file_name, 0755));
  std::array<std::byte, 64 << 10> buffer;
  uint64_t total = 0;
  Result<> done;
  while (done.ok()) {
    Result<size_t> n = plain->read(buffer);
    if (!n.ok()) {
      done = n.error();
    } else if (*n == 0) {
      break;
    } else if ((total += *n) > limits.bytes.count) {
      done = Error(Code::kExhausted, std::format("the file unpacks to more than {} bytes", limits.bytes.count));
    } else {
      done = sink.data({buffer.data(), *n});
    }
  }
  if (done.ok()) done = sink.end_file();
  if (!done.ok()) (void)kernel::remove_entry(into, plan.file_name);
  return done;
}

Result<std::string> digest_of_file(const std::string& type, const kernel::Fd& file) {
  Digest digest(type);
  std::array<std::byte, 64 << 10> buffer;
  for (uint64_t at = 0;;) {
    STEPPE_TRY(size_t n, kernel::read_at(file, at, buffer));
    if (n == 0) break;
    digest.add({buffer.data(), n});
    at += n;
  }
  return digest.finish();
}

Result<> check_digest(const ArtifactPlan& plan, const kernel::Fd& file) {
  if (plan.checksum.empty()) return {};
  STEPPE_TRY(std::string found, digest_of_file(plan.checksum_type, file));
  if (found == plan.checksum) return {};
  return Error(Code::kInvalid, std::format("{}: checksum does not match: expected {}:{}, found {}", plan.url.shown(), plan.checksum_type, plan.checksum, found));
}

// A file without a name in the task's directory: it lives as long as it is held.
Result<kernel::Fd> unnamed_file(const kernel::Beneath& task_dir) {
  STEPPE_TRY_VOID(task_dir.remove_tree(kPartName));
  STEPPE_TRY(kernel::Fd file, task_dir.open(kPartName, O_RDWR | O_CREAT | O_EXCL | O_NOFOLLOW, 0600));
  STEPPE_TRY_VOID(task_dir.remove_tree(kPartName));
  return file;
}

// What came as `encoding` (RFC 9110, 8.4), as it was before that; `came` itself where nothing is to be done. Many servers
// say gzip of a file that is a .gz of its own, and then mean the file.
Result<kernel::Fd> decode_body(kernel::Fd came, std::string_view encoding, const ArtifactPlan& plan, const kernel::Beneath& task_dir, Bytes limit) {
  const bool gzip = encoding == "gzip" || encoding == "x-gzip";
  if (!gzip && encoding != "zstd") return came;
  STEPPE_TRY(kernel::Fd out, unnamed_file(task_dir));
  FdSource raw(came, 0);
  std::unique_ptr<archive::ByteSource> plain = archive::decompress(raw, gzip ? archive::Compression::kGzip : archive::Compression::kZstd);
  std::array<std::byte, 64 << 10> buffer;
  for (uint64_t total = 0;;) {
    STEPPE_TRY(const size_t n, plain->read(buffer).wrap(std::format("Content-Encoding: {}", encoding)));
    const bool first = total == 0;
    if (first && gzip && plan.names_gzip() && archive::detect_compression(as_text({buffer.data(), n})) != archive::Compression::kGzip) return came;
    if (n == 0) return out;
    if ((total += n) > limit.count) return Error(Code::kExhausted, std::format("larger than {} bytes", limit.count));
    STEPPE_TRY_VOID(bulk::write(out, "artifact", {buffer.data(), n}));
  }
}

HttpGetRequest artifact_request(const Clock& clock, const ArtifactPlan& plan, const ArtifactOrder& order) {
  HttpGetRequest request{plan.url, plan.headers, plan.insecure, order.max_download, 10};
  if (std::optional<S3Source> key = plan.s3) {
    const auto variable = [](const char* name) { return std::string(::getenv(name) != nullptr ? ::getenv(name) : ""); };
    if (key->key_id.empty()) key = {key->region, variable("AWS_ACCESS_KEY_ID"), variable("AWS_SECRET_ACCESS_KEY"), variable("AWS_SESSION_TOKEN")};
    if (!key->key_id.empty()) sign_s3_request(plan.url, *key, clock.wall(), request.headers);
  }
  request.idle = {&clock, std::chrono::seconds(order.time_limit_s)};
  request.digest_is_checked = plan.has_strong_checksum();
  return request;
}

// A download that ends early if the source is still as `known` describes it, or if the disk has no room for it.
struct Download {
  std::optional<ArtifactNote> known = {};
  Result<HttpAnswer> answer = {};
  Result<> room = {};
  ArtifactNote note = {};
  bool is_unchanged = false, is_joined = false;
};

Result<> check_room(const ArtifactOrder& order, const PartialFile& file, uint64_t total) {
  const Result<kernel::FileSystemUsage> disk = kernel::file_system_usage(file.data());
  if (!disk.ok() || total <= file.size() || total > order.max_download.count) return {};

  const uint64_t rest = total - file.size();
  if (rest + std::min(rest, order.spare.count) <= disk->available) return {};
  return Error::from_errno(ENOSPC, std::format("the download needs {} MiB more, and the node's disk has {} MiB free",
                                               (rest + (1 << 20) - 1) >> 20, disk->available >> 20));
}

io::Task<void> download(io::Loop& loop, const ArtifactPlan& plan, const ArtifactOrder& order, PartialFile& into, Download& out) {
  auto network = io::make_posix_network(loop);
  ResolvingConnector connector(loop, *network, proxies_of_environment());
  std::stop_source stop;

  const auto read_head = [&](const Url&, int status, const HttpHeaders& headers) {
    out.note = ArtifactNote::of_answer(headers);
    out.is_joined = status == 206 || status == 416;
    // Some servers ignore the condition.
    out.is_unchanged = out.known && (status == 304 || (status == 200 && out.known->describes(headers)));

    // The answer to a job's own Range is only a part of that length.
    const bool is_to_come = !out.is_unchanged && (status == 200 || (status == 206 && into.size() > 0));
    const uint64_t total = is_to_come ? parse_uint(out.note.length).value_or(0) : 0;
    ArtifactReport::tell_total(total);
    out.room = check_room(order, into, total);
    if (out.is_unchanged || !out.room.ok()) stop.request_stop();
  };
  const auto make_request = [&] {
    HttpGetRequest request = artifact_request(loop, plan, order);
    request.on_head = read_head;
    if (out.known && !out.known->etag.empty()) request.public_headers["If-None-Match"] = out.known->etag;
    else if (out.known && !out.known->last_modified.empty()) request.public_headers["If-Modified-Since"] = out.known->last_modified;
    return request;
  };
  // Only a stall ends it, so that a slow link gets there in the end.
  out.answer = co_await resuming_get(connector, make_request, into, {.stop = stop.get_token()});
  if (!out.room.ok()) out.answer = out.room.error().wrap(plan.url.shown());
}

Result<PartialFile> run_download(io::EpollLoop& loop, const ArtifactPlan& plan, const ArtifactOrder& order,
                                 const kernel::Beneath& directory, Download& done) {
  Result<PartialFile> file = PartialFile::inherited(loop);
  if (!file.ok()) {
    STEPPE_TRY(kernel::Fd data, order.step == Step::kWhole ? unnamed_file(directory)
                                                           : directory.open(kMadeFile, O_RDWR | O_CREAT, 0600));
    file = PartialFile::open(loop, std::move(data), {});
  }
  if (!file.ok()) return file;

  io::start_root(loop, download(loop, plan, order, *file, done), [&] { loop.stop(); });
  loop.run();
  return file;
}

// Returns the content of `came`, decoded and verified.
Result<kernel::Fd> verified_body(const kernel::Fd& came, std::string_view encoding, const ArtifactPlan& plan,
                                 const ArtifactOrder& order, const kernel::Beneath& directory) {
  STEPPE_TRY(const kernel::FileInfo info, kernel::stat_fd(came, "artifact"));
  const Bytes limit = std::min(order.max_download, std::max(order.limits.bytes, Bytes{info.size.count * kUsualExpansion}));

  STEPPE_TRY(kernel::Fd body, came.duplicate());
  STEPPE_TRY(body, decode_body(std::move(body), encoding, plan, directory, limit).wrap(plan.url.shown()));
  STEPPE_TRY_VOID(check_digest(plan, body));
  return body;
}

// The limit of decompression does not apply to a file that is not unpacked.
archive::Limits limits_of_copy(const ArtifactPlan& plan, const ArtifactOrder& order) {
  const bool is_plain_download = plan.archive == ArchiveKind::kNone && plan.url.scheme != "file";
  return is_plain_download ? archive::Limits{order.max_download, order.limits.files} : order.limits;
}

Result<ArtifactFetcher::Notes> fetch_by_http(const ArtifactPlan& plan, const ArtifactOrder& order, const kernel::Beneath& task_dir, const kernel::Beneath& into) {
  Download done;
  STEPPE_TRY(auto loop, io::EpollLoop::create(1));
  STEPPE_TRY(const PartialFile file, run_download(*loop, plan, order, task_dir, done));
  if (!done.answer.ok()) return done.answer.error();

  STEPPE_TRY(const kernel::Fd body, verified_body(file.data(), done.note.encoding, plan, order, task_dir));
  return place_artifact(plan, body, into, limits_of_copy(plan, order)).wrap(plan.url.shown());
}

// ---- The steps for the cache ----

bool is_same_file(const kernel::Fd& a, const kernel::Fd& b) {
  const auto first = kernel::stat_fd(a, "artifact"), second = kernel::stat_fd(b, "artifact");
  return first.ok() && second.ok() && first->device == second->device && first->inode == second->inode;
}

Result<> replace_content(PartialFile& file, const kernel::Fd& body) {
  STEPPE_TRY_VOID(file.start_over(""));
  std::array<std::byte, 64 << 10> buffer;
  for (;;) {
    STEPPE_TRY(const size_t n, kernel::read_at(body, file.size(), buffer));
    if (n == 0) return {};
    STEPPE_TRY_VOID(file.append({buffer.data(), n}));
  }
}

Result<ArtifactFetcher::Notes> report_made_file(const ArtifactPlan& plan, ArtifactNote note, const kernel::Fd& file) {
  note.encoding.clear();
  note.is_kept = true;
  if (plan.checksum.empty() && !note.etag.empty()) {
    STEPPE_TRY(note.sha256, digest_of_file("sha256", file));
  }
  STEPPE_TRY_VOID(ArtifactReport::tell_note(note));
  return ArtifactFetcher::Notes();
}

Result<ArtifactFetcher::Notes> download_for_cache(const ArtifactPlan& plan, const ArtifactOrder& order, const kernel::Beneath& scratch) {
  const Result<ArtifactNote> kept_note = ArtifactNote::decode(order.kept_note), fault_note = ArtifactNote::decode(order.fault_note);
  Download done;
  if (fault_note.ok() && fault_note->fault) done.known = *fault_note;
  else if (kept_note.ok()) done.known = *kept_note;

  STEPPE_TRY(auto loop, io::EpollLoop::create(1));
  STEPPE_TRY(PartialFile file, run_download(*loop, plan, order, scratch, done));
  if (done.is_unchanged && done.known->fault) return *done.known->fault;
  if (done.is_unchanged) return ArtifactFetcher::Notes();
  if (!done.answer.ok()) return done.answer.error();

  // The process may be stopped while it hashes a large file.
  STEPPE_TRY_VOID(file.save());
  const Result<kernel::Fd> body = verified_body(file.data(), done.note.encoding, plan, order, scratch);
  if (body.ok()) {
    if (!is_same_file(*body, file.data())) STEPPE_TRY_VOID(replace_content(file, *body));
    return report_made_file(plan, done.note, file.data());
  }

  // Parts that were joined without the server's word may be wrong although the source is right.
  const bool is_useless = body.error().code() == Code::kInvalid || body.error().code() == Code::kCorrupt;
  if (is_useless && !(done.is_joined && file.version() == kCheckedByDigest)) {
    done.note.fault = body.error();
    (void)ArtifactReport::tell_note(done.note);
  }
  return body.error();
}

Result<ArtifactFetcher::Notes> check_for_cache(const ArtifactPlan& plan, const ArtifactOrder& order, const kernel::Beneath& scratch, const kernel::Fd& input) {
  const ArtifactNote note = ArtifactNote::decode(order.kept_note).value_or(ArtifactNote());
  if (plan.checksum.empty()) {
    STEPPE_TRY(const std::string found, digest_of_file("sha256", input));
    if (found != note.sha256) return Error(Code::kCorrupt, "the kept artifact is damaged");
  }

  STEPPE_TRY(const kernel::Fd body, verified_body(input, note.encoding, plan, order, scratch));
  if (is_same_file(body, input)) return ArtifactFetcher::Notes();

  STEPPE_TRY(const kernel::FileInfo info, kernel::stat_fd(body, "artifact"));
  STEPPE_TRY_VOID(store_file({.file_name = kMadeFile}, body, info.size.count, scratch, {.bytes = info.size}));
  return report_made_file(plan, note, body);
}

// It writes at once, because the scratch directory is removed after a failure.
Result<ArtifactFetcher::Notes> unpack_for_cache(ArtifactPlan plan, const ArtifactOrder& order, const kernel::Beneath& scratch, const kernel::Fd& input) {
  plan.file_name = kMadeFile;
  if (plan.archive == ArchiveKind::kSingle) return place_artifact(plan, input, scratch, order.limits);

  STEPPE_TRY(const kernel::FileInfo info, kernel::stat_fd(input, "artifact"));
  DirectorySink sink(scratch, order.limits.bytes);
  const Result<> done = unpack(plan, input, info.size.count, sink, order.limits);
  if (done.ok()) return sink.notes();

  // A rehearsal names the archive's own faults best.
  if (done.error().sys_errno() == ENOSPC) return done.error();
  RehearsalSink rehearsal(order.limits.bytes);
  STEPPE_TRY_VOID(unpack(plan, input, info.size.count, rehearsal, order.limits));
  return done.error();
}

Result<ArtifactFetcher::Notes> work(int order_fd, int directory_fd, kernel::FileGuard strongest) {
  ::signal(SIGPIPE, SIG_IGN);
  ::umask(0);  // what is unpacked has the modes that it should, whoever started the agent
  STEPPE_TRY(std::string text, kernel::read_all(kernel::Fd(order_fd), "order", Bytes::mib(1)));
  STEPPE_TRY(ArtifactOrder order, ArtifactOrder::decode(as_bytes(text)));
  STEPPE_TRY(ArtifactPlan plan, ArtifactPlan::make(order.request));
  kernel::Beneath task_dir(kernel::Fd(directory_fd), "task directory");
  if (plan.git) {
    STEPPE_TRY_VOID(check_out_git(plan, *plan.git, order, task_dir).wrap(plan.url.host + plan.url.target));
    return ArtifactFetcher::Notes();
  }
  kernel::Fd source;
  if (!plan.content.empty() || order.step == Step::kCheck || order.step == Step::kUnpack) {
    source = kernel::Fd(kInputFd);
  } else if (plan.url.scheme == "file") {
    STEPPE_TRY(source, open_local_source(plan.url.target, task_dir, order));
  }
  kernel::Confinement wanted;
  wanted.readable = files_for_https();
  wanted.readable.insert(wanted.readable.end(), order.readable.begin(), order.readable.end());
  wanted.writable = {task_dir.fd()};
  wanted.strongest = strongest;
  STEPPE_TRY_VOID(kernel::confine_self(wanted));

  if (order.step == Step::kDownload) return download_for_cache(plan, order, task_dir);
  if (order.step == Step::kCheck) return check_for_cache(plan, order, task_dir, source);
  if (order.step == Step::kUnpack) return unpack_for_cache(plan, order, task_dir, source).wrap(plan.url.shown());

  if (!plan.directory.empty()) STEPPE_TRY_VOID(task_dir.make_directories(plan.directory, 0777));
  STEPPE_TRY(kernel::Beneath into, task_dir.sub(plan.directory.empty() ? "." : plan.directory));
  if (plan.url.scheme != "file") return fetch_by_http(plan, order, task_dir, into);
  STEPPE_TRY_VOID(check_digest(plan, source));
  return place_artifact(plan, source, into, limits_of_copy(plan, order)).wrap(plan.url.shown());
}

}  // namespace

Result<ArtifactFetcher::Notes> place_artifact(const ArtifactPlan& plan, const kernel::Fd& from, const kernel::Beneath& directory, const archive::Limits& limits) {
  STEPPE_TRY(kernel::FileInfo info, kernel::stat_fd(from, "artifact"));
  if (plan.archive == ArchiveKind::kNone || plan.archive == ArchiveKind::kSingle) {
    STEPPE_TRY_VOID(store_file(plan, from, info.size.count, directory, limits));
    return ArtifactFetcher::Notes();
  }
  RehearsalSink rehearsal(limits.bytes);
  STEPPE_TRY_VOID(unpack(plan, from, info.size.count, rehearsal, limits));
  DirectorySink sink(directory, limits.bytes);
  // What the first pass could not know: no room, or something of the task's in the way.
  Result<> done = unpack(plan, from, info.size.count, sink, limits);
  if (done.ok()) return sink.notes();
  sink.undo();
  return std::move(done).error();
}

std::string ArtifactOrder::encode() const {
  frame::Builder order(frame::kArtifactRequest, 1);
  // Names on the disk are digests of an order without these.
  if (step != Step::kWhole) order.integer(kStep, static_cast<int64_t>(step));
  if (spare.count != 0) order.integer(kSpare, static_cast<int64_t>(spare.count));
  if (!kept_note.empty()) order.text(kKeptNote, kept_note);
  if (!fault_note.empty()) order.text(kFaultNote, fault_note);
  return order.text(kSource, request.source)
      .text(kDestination, request.destination)
      .text(kMode, request.mode)
      .text(kOptions, encode_map(request.options))
      .text(kHeaders, encode_map(request.headers))
      .integer(kInsecure, request.insecure)
      .integer(kMaxBytes, static_cast<int64_t>(limits.bytes.count))
      .integer(kMaxFiles, static_cast<int64_t>(limits.files))
      .integer(kMaxDownload, static_cast<int64_t>(max_download.count))
      .integer(kTimeLimit, time_limit_s)
      .text(kReadable, encode_list(readable))
      .text(kAllocDir, alloc_dir)
      .text(kAllowedPaths, encode_list(allowed_paths))
      .finish();
}

Result<ArtifactOrder> ArtifactOrder::decode(ByteView bytes) {
  STEPPE_TRY(frame::Message message, frame::decode(bytes, frame::kArtifactRequest, 1));
  ArtifactOrder out;
  out.request.source = message.text(kSource);
  out.request.destination = message.text(kDestination);
  out.request.mode = message.text(kMode);
  out.request.options = decode_map(message.text(kOptions));
  out.request.headers = decode_map(message.text(kHeaders));
  out.request.insecure = message.integer(kInsecure) != 0;
  out.limits.bytes = {static_cast<uint64_t>(message.integer(kMaxBytes))};
  out.limits.files = static_cast<uint64_t>(message.integer(kMaxFiles));
  out.max_download = {static_cast<uint64_t>(message.integer(kMaxDownload))};
  out.time_limit_s = message.integer(kTimeLimit, 1800);
  out.readable = decode_list(message.text(kReadable));
  out.alloc_dir = message.text(kAllocDir);
  out.allowed_paths = decode_list(message.text(kAllowedPaths));
  out.step = static_cast<Step>(message.integer(kStep));
  out.spare = {static_cast<uint64_t>(message.integer(kSpare))};
  out.kept_note = message.text(kKeptNote);
  out.fault_note = message.text(kFaultNote);
  return out;
}

std::string encode_answer(const Result<ArtifactFetcher::Notes>& result) {
  if (result.ok()) {
    std::string out = "ok";
    for (const std::string& note : *result) out += "\n" + note;
    return out.substr(0, kMaxAnswer);
  }
  return std::format("{}\n{}", code_name(result.error().code()), result.error().message().substr(0, 2000));
}

Result<ArtifactFetcher::Notes> decode_answer(std::string_view text) {
  if (text == "ok" || text.starts_with("ok\n")) {
    ArtifactFetcher::Notes notes;
    for (std::string_view note : split(text.substr(2), '\n')) {
      if (!note.empty()) notes.emplace_back(note);
    }
    return notes;
  }
  size_t line = text.find('\n');
  if (line == text.npos) return Error(Code::kUnavailable, "the artifact process said nothing");
  for (int code = 0; code <= static_cast<int>(Code::kIo); ++code) {
    if (code_name(static_cast<Code>(code)) == text.substr(0, line)) return Error(static_cast<Code>(code), std::string(text.substr(line + 1)));
  }
  return Error(Code::kUnavailable, std::string(text.substr(line + 1)));
}

int artifact_fetch_main(int order_fd, int directory_fd, int answer_fd, kernel::FileGuard strongest) {
  Result<ArtifactFetcher::Notes> result = work(order_fd, directory_fd, strongest);
  if (!result.ok() && result.error().sys_errno() == ENOSPC) ArtifactReport::tell_lack_of_room();
  kernel::Fd answer(answer_fd);
  Result<> told = kernel::write_all(answer, "answer", as_bytes(encode_answer(result)));
  return result.ok() && told.ok() ? 0 : 1;
}

}  // namespace steppe::client
