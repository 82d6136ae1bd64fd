#include "agent/cli/compose/upload_reader.h"

#include <format>

#include "agent/cli/alloc/exec_session.h"
#include "agent/cli/compose/stored_artifacts.h"
#include "agent/cli/content/upload.h"
#include "agent/fetch/copy/packer.h"
#include "agent/lib/content_names/content_names.h"
#include "agent/schema/rpc.pb.h"
#include "init/base/text.h"

namespace steppe::cli {
namespace {

http::Query query_for_path(std::string path) {
  http::Query query;
  query.add("path", std::move(path));
  return query;
}

// Takes a mode such as "-rw-r--r--".
uint32_t permissions_in(std::string_view mode) {
  constexpr size_t kPermissionLetters = 9;
  uint32_t bits = 0;
  for (const char c : mode.substr(mode.size() - std::min(mode.size(), kPermissionLetters)))
    bits = bits << 1U | (c == '-' ? 0U : 1U);
  return bits;
}

io::Task<Result<>> receive_archive(http::WebSocket& socket, const kernel::Fd& into) {
  std::string errors;
  while (true) {
    STEPPE_CO_TRY(const http::WebSocket::Message message, co_await socket.receive({}));
    if (message.closed) co_return Error(Code::kIo, message.text.empty() ? "the connection was closed" : message.text);

    STEPPE_CO_TRY(const ExecFrame frame, parse_exec_frame(message.text));
    STEPPE_CO_TRY_VOID(kernel::write_all(into, "a temporary file", as_bytes(frame.out)));
    errors += frame.err;
    if (!frame.exited) continue;

    if (frame.exit_code == 0) co_return Result<>();
    co_return Error(Code::kIo, std::string(trim(errors)));
  }
}

}  // namespace

io::Task<Result<seeds::Entries>> UploadReader::read_sent(compose::StorageOptions::Upload upload) {
  if (const auto known = sent_.find(upload.source); known != sent_.end()) co_return known->second;

  STEPPE_CO_TRY(const content::ArtifactName name, content::ArtifactName::parse(upload.source));
  STEPPE_CO_TRY(const kernel::Fd archive, temporary_file(context_.environment()));
  seeds::Entry top{.type = seeds::Entry::Type::kDirectory};
  if (upload.is_file) spool_.begin(top);

  STEPPE_CO_TRY(const auto blob, co_await find_artifact(context_, name.digest));
  if (!blob) co_return Error(Code::kNotFound, "the cluster no longer has what was uploaded");
  const auto take = [&](std::string_view piece) {
    return upload.is_file ? spool_.add(top, as_bytes(piece))
                          : kernel::write_all(archive, "a temporary file", as_bytes(piece));
  };
  STEPPE_CO_TRY_VOID(co_await read_artifact(context_, *blob, take));

  seeds::Entries entries;
  if (upload.is_file) {
    STEPPE_CO_TRY_VOID(spool_.end(top));
  } else {
    STEPPE_CO_TRY(entries, spool_.add_archive(archive, ""));
  }
  entries[""] = top;
  co_return sent_[upload.source] = entries;
}

io::Task<Result<seeds::Entries>> UploadReader::read_running(std::string alloc_id, compose::UploadPlace place) {
  Result<seeds::Entries> entries = co_await copy_out(alloc_id, place, "");
  if (entries.ok()) co_return entries;
  co_return co_await copy_out(alloc_id, place, "0");
}

io::Task<Result<seeds::Entries>> UploadReader::copy_out(std::string alloc_id, compose::UploadPlace place,
                                                        std::string user) {
  // At the bind's target, other mounts may lie over it.
  http::Query query = query_for_path("/" + place.second);
  query.add("task", place.first);
  if (!user.empty()) query.add("user", std::move(user));
  query.add("direction", "out");
  query.add("name", std::string(copy::Packer::kTop));
  STEPPE_CO_TRY(const auto socket,
                co_await context_.websocket(std::format("/v1/client/allocation/{}/copy", alloc_id), query));

  STEPPE_CO_TRY(const kernel::Fd archive, temporary_file(context_.environment()));
  STEPPE_CO_TRY_VOID(co_await receive_archive(*socket, archive));
  co_return spool_.add_archive(archive, copy::Packer::kTop);
}

io::Task<Result<>> UploadReader::read_file(std::string route, std::string path, uint64_t size, seeds::Entry& entry) {
  spool_.begin(entry);
  while (entry.size < size) {
    http::Query query = query_for_path(path);
    query.add("offset", std::to_string(entry.size));
    query.add("limit", std::to_string(content::kPieceBytes));
    STEPPE_CO_TRY(const std::string piece, co_await context_.get(route, std::move(query)));
    if (piece.empty()) co_return Error(Code::kIo, path + " ends early");
    STEPPE_CO_TRY_VOID(spool_.add(entry, as_bytes(piece)));
  }
  co_return spool_.end(entry);
}

io::Task<Result<seeds::Entries>> UploadReader::read_stopped(std::string alloc_id, compose::UploadPlace place,
                                                            const seeds::Entries& before) {
  const std::string top = seeds::join_paths(place.first, place.second);
  std::vector<std::pair<std::string, schema::AllocFileInfo>> waiting(1);
  STEPPE_CO_TRY_VOID(
      co_await context_.get_into("/v1/client/fs/stat/" + alloc_id, query_for_path(top), &waiting[0].second));

  seeds::Entries entries;
  while (!waiting.empty()) {
    const auto [path, info] = std::move(waiting.back());
    waiting.pop_back();

    const auto known = before.find(path);
    if (known != before.end() && known->second.modified_ns == info.mod_time() && !info.is_dir()) {
      entries[path] = known->second;
      continue;
    }
    if (info.file_mode().starts_with('L')) co_return Error(Code::kIo, path + " is a new link, which cannot be read");
    if (!info.is_dir() && !info.file_mode().starts_with('-')) continue;

    seeds::Entry entry{.type = seeds::Entry::Type::kDirectory, .modified_ns = info.mod_time()};
    if (known != before.end()) entry.access = known->second.access;
    else if (!path.empty()) entry.access = entries.at(seeds::parent_path(path)).access;
    entry.access.mode = permissions_in(info.file_mode());

    const std::string in_alloc = seeds::join_paths(top, path);
    schema::FsListReply listed;
    if (info.is_dir()) {
      STEPPE_CO_TRY_VOID(
          co_await context_.get_into("/v1/client/fs/ls/" + alloc_id, query_for_path(in_alloc), &listed, "Files"));
    } else {
      STEPPE_CO_TRY_VOID(co_await read_file("/v1/client/fs/readat/" + alloc_id, in_alloc, info.size(), entry));
    }

    entries[path] = std::move(entry);
    for (const schema::AllocFileInfo& child : listed.files())
      waiting.emplace_back(seeds::join_paths(path, child.name()), child);
  }
  co_return entries;
}

}  // namespace steppe::cli
