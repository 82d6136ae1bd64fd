// The cluster's state as a file.
#include <algorithm>
#include <chrono>
#include <filesystem>
#include <format>
#include <optional>
#include <set>

#include "agent/cli/core/terminal_text.h"
#include "agent/cli/operator/commands.h"
#include "agent/cluster/server_files/server_files.h"
#include "agent/schema/acl.pb.h"
#include "agent/schema/backup_repositories.pb.h"
#include "agent/schema/enrollment.pb.h"
#include "init/base/text.h"
#include "init/io/path_file.h"
#include "init/io/posix_disk.h"
#include "init/json/writer.h"
#include "init/upgrade/sha256.h"

namespace steppe::cli {
namespace {

constexpr size_t kSentAtOnce = 256 << 10;
constexpr Duration kLongest = std::chrono::hours(12);

struct FilePlace {
  std::unique_ptr<io::Directory> directory;
  std::string name;
};

Result<FilePlace> place_of(Context& context, const std::string& path) {
  std::error_code failed;
  const std::filesystem::path whole = std::filesystem::absolute(path, failed);
  const std::string parent = whole.parent_path().string();
  if (failed || io::kind_of_path(parent) != io::PathKind::kDirectory || whole.filename().empty())
    return Error(Code::kNotFound, std::format("{}: there is no such directory", parent));
  STEPPE_TRY(auto directory, io::open_posix_directory(context.loop(), parent, io::DiskCalls::kInline));
  return FilePlace{std::move(directory), whole.filename().string()};
}

struct Download {
  std::unique_ptr<io::File> file;
  uint64_t size = 0;
  upgrade::Sha256 sum;
};

// The agent says beforehand what the file's digest is.
io::Task<Result<>> fetch_snapshot(Context& context, io::Directory& directory, std::string name, http::Query query) {
  Download download;
  STEPPE_CO_TRY(download.file, co_await directory.open(std::move(name), io::OpenMode::kCreateNew));
  const http::BodySink sink = [&download](std::string_view piece) -> io::Task<Result<>> {
    const uint64_t at = std::exchange(download.size, download.size + piece.size());
    download.sum.add(as_bytes(piece));
    return download.file->write_at(at, as_bytes(piece));
  };
  const io::Deadline deadline = io::Deadline::in(context.loop(), kLongest);
  STEPPE_CO_TRY(const http::Headers headers,
                co_await context.download("/v1/operator/snapshot", std::move(query), sink, deadline));
  STEPPE_CO_TRY(const upgrade::Digest digest, download.sum.finish());
  const std::string* told = http::find_header(headers, "Digest");
  if (told == nullptr || *told != "sha-256=" + base64(digest))
    co_return Error(Code::kCorrupt, "what arrived differs from what the agent sent: try again");
  co_return co_await download.file->sync();
}

io::Task<Result<>> save_snapshot(Context& context, const std::string& path, http::Query query) {
  STEPPE_CO_TRY(const FilePlace place, place_of(context, path));
  const std::string part = place.name + ".tmp";
  (void)co_await place.directory->remove(part);
  Result<> saved = co_await fetch_snapshot(context, *place.directory, part, std::move(query));
  if (saved.ok()) saved = co_await place.directory->rename(part, place.name);
  if (saved.ok()) co_return co_await place.directory->sync();
  (void)co_await place.directory->remove(part);
  co_return saved;
}

io::Task<Result<>> send_snapshot(Context& context, const std::string& path, http::Query query) {
  STEPPE_CO_TRY(const FilePlace place, place_of(context, path));
  STEPPE_CO_TRY(const std::unique_ptr<io::File> file, co_await place.directory->open(place.name, io::OpenMode::kRead));
  STEPPE_CO_TRY(const uint64_t size, co_await file->size());
  uint64_t at = 0;
  struct Source {
    static io::Task<Result<std::string>> next(io::File& file, uint64_t& at) {
      std::string bytes(kSentAtOnce, '\0');
      STEPPE_CO_TRY(const size_t count, co_await file.read_at(at, std::as_writable_bytes(std::span(bytes))));
      bytes.resize(count);
      at += count;
      co_return bytes;
    }
  };
  const http::BodySource source = [&] { return Source::next(*file, at); };
  const io::Deadline deadline = io::Deadline::in(context.loop(), kLongest);
  co_return co_await context.upload("/v1/operator/snapshot", size, source, deadline, std::move(query));
}

// Returns an empty one for a cluster that issues no certificates.
io::Task<schema::ClusterAuthority> authority_of_cluster(Context& context) {
  schema::ClusterAuthorityReply reply;
  (void)co_await context.get_into("/v1/cluster/ca", {}, &reply);
  co_return reply.authority();
}

// Returns nothing without ACLs, or if the restore has ended the caller's token.
io::Task<std::optional<schema::ACLReply>> tokens_of_cluster(Context& context) {
  schema::ACLReply reply;
  if (!(co_await context.get_into("/v1/acl/tokens", {}, &reply, "Tokens")).ok()) co_return std::nullopt;
  co_return reply;
}

// Says what has happened and not what was asked for, since Nomad restores all tokens.
void report_tokens(Ui& ui, const schema::ACLReply& before, const schema::ACLReply& after, const Flags& flags) {
  constexpr size_t kMaxTokensNamed = 20;
  std::set<std::string> known;
  for (const schema::ACLToken& token : before.tokens()) known.insert(token.accessor_id());

  size_t back = 0;
  for (const schema::ACLToken& token : after.tokens()) {
    if (known.contains(token.accessor_id())) continue;
    if (back < kMaxTokensNamed)
      ui.warn(std::format("The snapshot has brought back the token \"{}\" ({})", printable(token.name()),
                          token.accessor_id()));
    ++back;
  }
  if (back > kMaxTokensNamed) ui.warn(std::format("and {} more: see `steppe acl token list`", back - kMaxTokensNamed));

  if (back == 0 && !flags.on("acls"))
    ui.warn("No deleted token has come back. -acls also restores tokens, policies, roles, logins and intentions.");
  ui.warn("Variables and keys have the snapshot's values: repeat any change of a leaked secret.");
}

int no_snapshot(Context& context, const std::string& path) {
  return usage(context, std::format("Error opening snapshot file: open {}: no such file or directory", path));
}

std::string snapshot_id(const server_files::ServerFiles::SnapshotSummary& snapshot) {
  return std::format("{}-{}-{}", snapshot.term, snapshot.index, snapshot.created_ns / 1'000'000);
}

void print_summary(Context& context, const server_files::ServerFiles::SnapshotSummary& snapshot) {
  context.ui().line(key_values({{"Created", date(snapshot.created_ns)},
                                {"ID", snapshot_id(snapshot)},
                                {"Size", size_text(snapshot.file_bytes)},
                                {"Index", std::to_string(snapshot.index)},
                                {"Term", std::to_string(snapshot.term)},
                                {"Version", "1"},
                                {"Cluster", snapshot.cluster_id},
                                {"Cluster Version", std::to_string(snapshot.cluster_version)},
                                {"Region", snapshot.region},
                                {"Program", snapshot.program}}));
  std::vector<Row> rows{{"Type", "Count", "Size"}};
  uint64_t count = 0;
  uint64_t bytes = 0;
  for (const server_files::ServerFiles::Rows& one : snapshot.rows) {
    rows.push_back({one.kind, std::to_string(one.count), size_text(one.bytes)});
    count += one.count;
    bytes += one.bytes;
  }
  rows.push_back({"Total", std::to_string(count), size_text(bytes)});
  context.ui().line("\n" + table(rows));
}

void print_summary_json(Context& context, const server_files::ServerFiles::SnapshotSummary& snapshot) {
  std::string out;
  json::Writer writer(&out, json::Style::kPretty);
  const auto text = [&](std::string_view key, std::string_view value) {
    writer.key(key);
    writer.text(value);
  };
  const auto number = [&](std::string_view key, uint64_t value) {
    writer.key(key);
    writer.unsigned_integer(value);
  };
  writer.begin_object();
  writer.key("Meta");
  writer.begin_object();
  number("Version", 1);
  text("ID", snapshot_id(snapshot));
  number("Index", snapshot.index);
  number("Term", snapshot.term);
  number("Size", snapshot.file_bytes);
  text("ClusterID", snapshot.cluster_id);
  number("ClusterVersion", snapshot.cluster_version);
  text("Region", snapshot.region);
  text("Program", snapshot.program);
  writer.end_object();
  writer.key("Stats");
  writer.begin_array();
  for (const server_files::ServerFiles::Rows& one : snapshot.rows) {
    writer.begin_object();
    text("Name", one.kind);
    number("Sum", one.bytes);
    number("Count", one.count);
    writer.end_object();
  }
  writer.end_array();
  writer.end_object();
  context.ui().line(out);
}

}  // namespace

io::Task<int> snapshot_save(Context& context, const Flags& flags) {
  if (flags.words().size() > 1) co_return usage(context, "This command takes either no arguments or one: <filename>");
  const std::chrono::sys_seconds now{std::chrono::seconds(context.now_ns() / 1'000'000'000)};
  const std::string own =
      std::format("{}-state-{:%Y%m%d}-{}.snap", context.program(), now, now.time_since_epoch().count());
  const std::string path = flags.words().empty() ? own : flags.words()[0];
  if (io::kind_of_path(path) != io::PathKind::kMissing)
    co_return usage(context, std::format("Destination file already exists: \"{}\"", path));
  http::Query query;
  if (flags.on("stale")) query.add("stale", "true");
  const Result<> saved = co_await save_snapshot(context, path, std::move(query));
  if (!saved.ok()) co_return usage(context, "Failed to get snapshot file: " + saved.error().message());
  context.ui().line(std::format("State file written to {}", path));
  co_return 0;
}

io::Task<int> snapshot_restore(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return usage(context, "This command takes one argument: <filename>");
  if (io::kind_of_path(flags.words()[0]) == io::PathKind::kMissing) co_return no_snapshot(context, flags.words()[0]);
  const schema::ClusterAuthority before = co_await authority_of_cluster(context);
  const std::optional<schema::ACLReply> tokens_before = co_await tokens_of_cluster(context);
  http::Query query;
  if (flags.on("acls")) query.add("acls", "true");
  const Result<> sent = co_await send_snapshot(context, flags.words()[0], std::move(query));
  if (!sent.ok()) co_return fail(context, "restoring the snapshot", sent.error());
  context.ui().line("Snapshot Restored");
  if (tokens_before) {
    const std::optional<schema::ACLReply> tokens = co_await tokens_of_cluster(context);
    if (tokens) report_tokens(context.ui(), *tokens_before, *tokens, flags);
  }

  schema::BackupStatusReply backups;
  if ((co_await context.get_into("/v1/operator/backup", {}, &backups)).ok() && backups.has_settings())
    context.ui().warn("Backups are paused. Restore any data that is missing, and then run `steppe backup resume`.");
  if (before.id().empty()) co_return 0;

  // The leader soon replaces the snapshot's authority with its own, and notes that it did.
  const schema::ClusterAuthority after = co_await authority_of_cluster(context);
  if (after.id() != before.id() || after.restored_from_size() != before.restored_from_size()) {
    context.ui().warn(
        "The snapshot is of another cluster. Give its recovery key to `steppe operator root keyring recover`.\n"
        "Its clients need a new join token: run `steppe cluster token create`, and `steppe cluster join TOKEN` on "
        "each.");
  }
  co_return 0;
}

io::Task<int> snapshot_inspect(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return usage(context, "This command takes one argument: <filename>");
  if (context.server_files() == nullptr) co_return usage(context, "this program reads no servers' files");
  if (io::kind_of_path(flags.words()[0]) == io::PathKind::kMissing) co_return no_snapshot(context, flags.words()[0]);
  const auto snapshot = co_await context.server_files()->inspect_snapshot(flags.words()[0]);
  if (!snapshot.ok()) co_return fail(context, "inspecting snapshot", snapshot.error());
  if (flags.on("json")) print_summary_json(context, *snapshot);
  else print_summary(context, *snapshot);
  co_return 0;
}

io::Task<int> snapshot_state(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return usage(context, "This command takes one argument: <filename>");
  if (context.server_files() == nullptr) co_return usage(context, "this program reads no servers' files");
  const Result<> shown = co_await context.server_files()->show_snapshot(flags.words()[0], flags.text("filter"),
                                                                        text_printer(context.ui()));
  if (!shown.ok()) co_return fail(context, "reading the snapshot", shown.error());
  co_return 0;
}

}  // namespace steppe::cli
