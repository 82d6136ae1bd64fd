#include "agent/content/store/user_methods.h"

#include <algorithm>
#include <format>

#include "agent/lib/chunks/chunks.h"
#include "agent/lib/content_names/content_names.h"
#include "agent/schema/tenancy.pb.h"
#include "agent/server/content/listing.h"
#include "agent/server/content/manifests.h"
#include "agent/server/core/led.h"
#include "agent/server/core/namespace_rules.h"
#include "agent/server/core/query.h"
#include "agent/server/tenancy/quota_rules.h"
#include "agent/state/tables/tables.h"
#include "init/sys/bulk/priority.h"

namespace steppe::content {
namespace {

using endpoint::bad_request;
using endpoint::Failure;
using endpoint::Outcome;

constexpr int kMaxRepositoriesOfFile = 1024, kMaxReferencesOfArtifact = 4096;
constexpr std::string_view kUploadPrefix = "upload://";

Outcome<> check_namespace(const state::Snapshot& snapshot, const std::string& space) {
  if (server::find_namespace(snapshot, space)) return {};
  return Failure(410, Code::kNotFound, std::format("namespace {} does not exist", space));
}

Outcome<> check_upload_id(const std::string& id) {
  if (id.size() >= 32 && id.size() <= 64 && id.find_first_not_of("0123456789abcdef") == std::string::npos) return {};
  return bad_request("an upload's id is 32 to 64 hexadecimal digits in lower case");
}

bool is_of_manifest(const schema::ContentCommitRequest& request) {
  return !request.manifest().empty() || !request.media_type().empty();
}

// Such a request brings back a file that the namespace has pushed before, and leaves its names as they are.
bool is_restore(const schema::ContentCommitRequest& request) {
  return request.repository().empty() && request.artifact().empty() && !request.digest().empty() &&
         !is_of_manifest(request);
}

Outcome<> check_names(const schema::ContentCommitRequest& request) {
  if (request.repository().empty() == request.artifact().empty() && !is_restore(request))
    return bad_request("give either a Repository or the file name of an Artifact");
  if (!request.artifact().empty() && (!is_file_name(request.artifact()) || is_of_manifest(request)))
    return bad_request("an artifact's name is a file name of at most 200 bytes, and it has no Manifest");
  if (!request.repository().empty() && !is_repository(request.repository()))
    return bad_request("a repository's name is lower-case letters and digits, with '.', '_', '-' or '/' between them");
  if (!request.tag().empty() && (!is_tag(request.tag()) || !is_of_manifest(request)))
    return bad_request("a tag is 1 to 128 letters, digits, '_', '.' and '-', and only a manifest has one");
  if (!request.digest().empty() && !is_digest(request.digest()))
    return bad_request("a digest is sha256: and 64 hexadecimal digits in lower case");
  if (request.references_size() > (request.artifact().empty() ? 0 : kMaxReferencesOfArtifact) ||
      !std::ranges::all_of(request.references(), is_digest))
    return bad_request(
        std::format("References are for an artifact, and are at most {} digests", kMaxReferencesOfArtifact));
  return {};
}

// 424 tells a manifest that comes before its files from one that is malformed.
Outcome<> check_references(const state::Snapshot& snapshot, const std::string& space, const std::string& repository,
                           const schema::ContentBlob& manifest, const std::vector<uint64_t>& sizes = {}) {
  for (int i = 0; i < manifest.references_size(); ++i) {
    const std::string& digest = manifest.references(i);
    const auto blob = find_blob(snapshot, space, repository, digest);
    if (!blob || blob->missing())
      return Failure(424, Code::kNotFound, std::format("the manifest refers to {}, which is not pushed", digest));
    if (!sizes.empty() && blob->size() != sizes[i])
      return bad_request(
          std::format("the manifest gives {} bytes for {}, which has {}", sizes[i], digest, blob->size()));
  }
  return {};
}

void find_tags(const state::Snapshot& snapshot, const std::string& space, const std::string& repository,
               schema::ContentFindReply& reply) {
  for (const schema::ContentTag& tag : tables::kContentTags.list(snapshot, tag_key(space, repository, "")))
    reply.add_names(tag.tag());
}

void find_repositories(const state::Snapshot& snapshot, const endpoint::Call& call, schema::ContentFindReply& reply) {
  const std::string host = pushed_repository("");
  std::set<std::string> names;
  for (const schema::ContentTag& tag :
       tables::kContentTags.list(snapshot, call.space() == "*" ? "" : call.space() + "/")) {
    if (call.allows(tag.namespace_())) names.insert(tag.namespace_() + "/" + tag.repository().substr(host.size()));
  }
  reply.mutable_names()->Add(names.begin(), names.end());
}

schema::ContentItem item_of(const ServerFiles::Unfinished& one) {
  schema::ContentItem item;
  item.set_namespace_(one.upload.owner);
  item.set_kind("upload");
  item.set_name(std::string(kUploadPrefix) + one.upload.id);
  item.set_size(one.size);
  item.set_stored_at(one.written.unix_ns);
  return item;
}

std::string name_for_jobs(const schema::ContentBlob& blob, const schema::ContentCommitRequest& request) {
  if (!request.artifact().empty()) return ArtifactName{blob.digest(), request.artifact()}.text();
  if (!is_of_manifest(request)) return "";
  return pushed_repository(request.repository()) + (request.tag().empty() ? "@" + blob.digest() : ":" + request.tag());
}

}  // namespace

void UserMethods::add_methods(endpoint::Dispatcher& dispatcher) {
  using enum endpoint::Method;
  const server::LedMethods methods{dispatcher, core_, *this};
  methods.add<kContentList>(&UserMethods::list);
  methods.add<kContentFind>(&UserMethods::find);
  methods.add<kContentRead>(&UserMethods::read);
  methods.add<kContentCommit>(&UserMethods::commit);
  methods.add<kContentRemove>(&UserMethods::remove);

  // A piece changes no state, so it need not wait for the other servers to confirm the leader.
  dispatcher.add<kContentWrite>(core_.loop, std::bind_front(&UserMethods::write, this));
}

// ---- Reading ----

UserMethods::Done UserMethods::list(const schema::ContentListRequest& request, const Call& call,
                                    schema::ContentListReply& reply) {
  const auto wait = [](const state::Snapshot& snapshot, std::vector<state::WatchKey>& keys) -> Outcome<uint64_t> {
    keys = {state::WatchKey::item(tables::kContentBlobs, ""), state::WatchKey::item(tables::kContentTags, "")};
    return std::max(snapshot.item_index(tables::kContentBlobs), snapshot.item_index(tables::kContentTags));
  };
  STEPPE_CO_TRY_VOID(co_await server::answer(core_, request.query(), call, reply.mutable_meta(), wait));

  const state::Snapshot snapshot = core_.store.snapshot();
  const auto is_hidden = [&](const auto& space) {
    return call.space() == "*" ? !call.allows(space) : space != call.space();
  };
  std::vector<std::string> spaces = namespaces_with_content(snapshot), owners = server::namespace_names(snapshot);
  std::erase_if(spaces, is_hidden);
  std::erase_if(owners, is_hidden);

  STEPPE_CO_TRY(const io::Permits::Held turn, co_await core_.long_lists.take(call.deadline()));
  const auto gather = [&] {
    for (const std::string& space : spaces) {
      for (schema::ContentItem& item : items_of(snapshot, space)) *reply.add_items() = std::move(item);
    }
    for (const ServerFiles::Unfinished& one : parts_.files.unfinished(owners)) *reply.add_items() = item_of(one);
    return true;
  };
  (void)co_await io::run_blocking(core_.loop, gather);
  co_return Outcome<>();
}

UserMethods::Done UserMethods::find(const schema::ContentFindRequest& request, const Call& call,
                                    schema::ContentFindReply& reply) {
  const state::Snapshot snapshot = core_.store.snapshot();
  server::set_meta(core_, snapshot.item_index(tables::kContentBlobs), reply.mutable_meta());
  const std::string repository = request.repository().empty() ? "" : pushed_repository(request.repository());

  switch (request.what()) {
    case schema::ContentFindRequest::TAGS: find_tags(snapshot, call.space(), repository, reply); break;
    case schema::ContentFindRequest::REPOSITORIES: find_repositories(snapshot, call, reply); break;
    case schema::ContentFindRequest::REFERRERS:
      for (schema::ContentBlob& blob : tables::kContentBlobs.list(snapshot, blob_key(call.space(), ""))) {
        if (blob.subject() == request.reference() && std::ranges::contains(blob.repositories(), repository))
          *reply.add_blobs() = std::move(blob);
      }
      break;
    default:
      // A file that no server has counts as absent, so that the next push brings it again.
      if (auto blob = find_blob(snapshot, call.space(), repository, request.reference()); blob && !blob->missing())
        *reply.add_blobs() = *std::move(blob);
  }
  co_return Outcome<>();
}

UserMethods::Done UserMethods::read(const schema::ContentReadRequest& request, const Call& call,
                                    schema::ContentReadReply& reply) {
  const auto blob = find_blob(core_.store.snapshot(), call.space(), request.repository(), request.digest());
  if (!blob) co_return endpoint::not_found("content");

  reply.set_digest(blob->digest());
  reply.set_size(blob->size());
  STEPPE_CO_TRY(*reply.mutable_data(),
                co_await parts_.copies.read(blob->digest(), request.offset(), request.most(), call.deadline().stop));
  co_return Outcome<>();
}

// ---- Pushing ----

Outcome<> UserMethods::check_quota(const std::string& space, uint64_t more_bytes) const {
  const Result<> room = server::check_room_for_content(core_.store.snapshot(), space, core_.settings.region,
                                                       static_cast<int64_t>(more_bytes));
  if (room.ok()) return {};
  return Failure(507, Code::kExhausted, room.error().message());
}

UserMethods::Done UserMethods::write(const schema::ContentWriteRequest& request, const Call& call,
                                     schema::ContentWriteReply& reply) {
  if (!core_.leader) STEPPE_CO_TRY_VOID(co_await server::wait_to_lead(core_, call.deadline()));
  STEPPE_CO_TRY_VOID(check_upload_id(request.upload_id()));
  STEPPE_CO_TRY_VOID(check_namespace(core_.store.snapshot(), call.space()));

  const ServerFiles::Upload upload{call.space(), request.upload_id()};
  if (request.begin() && request.offset() == 0) co_await free_a_place(upload);
  const auto unknown = request.begin() ? ServerFiles::Unknown::kBegin : ServerFiles::Unknown::kRefuse;
  const auto append = [&](ByteView piece) { return parts_.files.append(upload, request.offset(), piece, unknown); };
  STEPPE_CO_TRY(uint64_t arrived, co_await bulk::run(core_.loop, [&] { return append({}); }));

  Outcome<> admitted;
  if (!request.cancel())
    admitted = co_await admit_upload(upload, std::max(request.size(), arrived + request.data().size()), arrived);
  if (request.cancel() || !admitted.ok()) {
    co_await drop_upload(upload);
    co_return admitted;
  }

  if (!request.data().empty()) {
    STEPPE_CO_TRY(arrived, co_await bulk::run(core_.loop, [&] { return append(as_bytes(request.data())); }));
  }
  reply.set_offset(arrived);
  co_return Outcome<>();
}

UserMethods::Blob UserMethods::take_manifest(const schema::ContentCommitRequest& request, std::string space) {
  std::string text = request.manifest();
  if (text.empty()) {
    STEPPE_CO_TRY_VOID(check_upload_id(request.upload_id()));
    const auto take = [&] { return parts_.files.take({space, request.upload_id()}, kMaxManifest); };
    STEPPE_CO_TRY(text, co_await io::run_blocking(core_.loop, take));
  }

  const auto describe = [&] { return describe_manifest(text, request.media_type()); };
  STEPPE_CO_TRY(DescribedManifest manifest, co_await io::run_blocking(core_.loop, describe));
  if (!request.digest().empty() && request.digest() != manifest.row.digest())
    co_return bad_request(
        std::format("the manifest has the digest {}, not {}", manifest.row.digest(), request.digest()));
  STEPPE_CO_TRY_VOID(check_references(core_.store.snapshot(), space, pushed_repository(request.repository()),
                                      manifest.row, manifest.sizes));

  STEPPE_CO_TRY_VOID(co_await parts_.copies.make_room(manifest.row.size(), Copies::For::kPush));
  co_await parts_.copies.expect_row(manifest.row.digest());
  STEPPE_CO_TRY_VOID(co_await bulk::run(core_.loop, [&] { return parts_.files.put(as_bytes(text)); }));
  co_return std::move(manifest.row);
}

UserMethods::Blob UserMethods::take_file(const schema::ContentCommitRequest& request, std::string space) {
  Form form;
  if (request.upload_id().empty()) {
    const auto own = tables::kContentBlobs.find(core_.store.snapshot(), blob_key(space, request.digest()));
    if (!own)
      co_return Failure(404, Code::kNotFound, std::format("namespace {} has no file {}", space, request.digest()));
    form = {own->digest(), own->size()};
  } else {
    STEPPE_CO_TRY_VOID(check_upload_id(request.upload_id()));
    if (!request.digest().empty()) co_await parts_.copies.expect_row(request.digest());
    const auto finish = [&] { return parts_.files.finish({space, request.upload_id()}, request.digest()); };
    STEPPE_CO_TRY(form, co_await bulk::run(core_.loop, finish));
  }

  schema::ContentBlob blob;
  blob.set_digest(form.digest);
  blob.set_size(form.size);
  *blob.mutable_references() = request.references();
  co_return blob;
}

// What was checked before the copying is checked again here, where nothing else changes rows.
io::Task<Outcome<uint64_t>> UserMethods::write_rows(const schema::ContentBlob& blob, std::string tag) {
  STEPPE_CO_TRY(const io::Permits::Held turn, co_await parts_.row_changes.take());
  const state::Snapshot snapshot = core_.store.snapshot();
  const std::string& space = blob.namespace_();
  STEPPE_CO_TRY_VOID(check_namespace(snapshot, space));
  STEPPE_CO_TRY_VOID(check_references(snapshot, space, blob.repositories().empty() ? "" : blob.repositories(0), blob));

  const std::string key = blob_key(space, blob.digest());
  const auto stored = tables::kContentBlobs.find(snapshot, key);
  if (!stored || !stored->pushed()) STEPPE_CO_TRY_VOID(check_quota(space, blob.size()));
  const schema::ContentBlob row = merged_row(stored, blob);
  if (row.repositories_size() > kMaxRepositoriesOfFile)
    co_return bad_request(std::format("a file may be in {} repositories at most", kMaxRepositoriesOfFile));

  Writes writes = parts_.collection_row_writes();
  writes.push_back(tables::kContentBlobs.put(key, row));
  if (!tag.empty()) {
    schema::ContentTag named;
    named.set_namespace_(space);
    named.set_repository(blob.repositories(0));
    named.set_tag(tag);
    named.set_digest(blob.digest());
    named.set_pushed_at(blob.stored_at());
    writes.push_back(tables::kContentTags.put(tag_key(space, named.repository(), tag), named));
  }
  co_return co_await parts_.commit(std::move(writes));
}

UserMethods::Done UserMethods::commit_chunks(const schema::ContentCommitRequest& request, const Call& call,
                                             schema::ContentCommitReply& reply) {
  if (request.artifact().empty() || !is_digest(request.digest()) || request.references_size() != 1 ||
      !is_digest(request.references(0)))
    co_return bad_request("a list of chunks needs an Artifact, its Digest, and that of its base in References");
  if (!request.upload_id().empty()) STEPPE_CO_TRY_VOID(check_upload_id(request.upload_id()));

  schema::ContentCommitRequest whole;
  whole.set_artifact(request.artifact());
  whole.set_digest(request.digest());
  whole.set_upload_id(digits_of(request.digest()));
  STEPPE_CO_TRY_VOID(check_names(whole));

  STEPPE_CO_TRY_VOID(co_await assemble(request, call, reply));
  if (reply.blob().missing()) co_return Outcome<>();
  co_return co_await commit(whole, call, reply);
}

UserMethods::Done UserMethods::commit(const schema::ContentCommitRequest& request, const Call& call,
                                      schema::ContentCommitReply& reply) {
  if (request.media_type() == chunks::kListType) co_return co_await commit_chunks(request, call, reply);
  STEPPE_CO_TRY_VOID(check_names(request));
  STEPPE_CO_TRY_VOID(check_namespace(core_.store.snapshot(), call.space()));
  const auto known = tables::kContentBlobs.find(core_.store.snapshot(), blob_key(call.space(), request.digest()));
  if (is_restore(request) && (!known || !known->pushed()))
    co_return Failure(409, Code::kExists,
                      std::format("namespace {} has not pushed {}", call.space(), request.digest()));

  Blob taking = !is_of_manifest(request) ? take_file(request, call.space()) : take_manifest(request, call.space());
  STEPPE_CO_TRY(schema::ContentBlob blob, co_await std::move(taking));

  blob.set_pushed(true);
  STEPPE_CO_TRY_VOID(co_await parts_.copies.store_on_majority(blob, call.deadline()));

  blob.set_namespace_(call.space());
  blob.set_stored_at(is_restore(request) ? known->stored_at() : core_.loop.wall().unix_ns);
  blob.set_artifact(request.artifact());
  if (!request.repository().empty()) blob.add_repositories(pushed_repository(request.repository()));
  STEPPE_CO_TRY(const uint64_t index, co_await write_rows(blob, request.tag()));

  reply.mutable_meta()->set_index(index);
  reply.set_name(name_for_jobs(blob, request));
  *reply.mutable_blob() = std::move(blob);
  if (!request.tag().empty()) {
    core_.log.info("image pushed", {{"namespace", call.space()},
                                    {"name", reply.name()},
                                    {"digest", reply.blob().digest()},
                                    {"by", call.identity().name()}});
  }
  co_return Outcome<>();
}

UserMethods::Done UserMethods::remove_upload(ServerFiles::Upload upload) {
  const auto all = co_await io::run_blocking(core_.loop, [&] { return parts_.files.unfinished({upload.owner}); });
  if (!std::ranges::contains(all, upload, &ServerFiles::Unfinished::upload)) co_return endpoint::not_found("upload");
  co_await drop_upload(std::move(upload));
  co_return Outcome<>();
}

UserMethods::Done UserMethods::remove(const schema::ContentRemoveRequest& request, const Call& call,
                                      schema::GenericReply& reply) {
  if (request.name().starts_with(kUploadPrefix)) {
    ServerFiles::Upload upload{call.space(), request.name().substr(kUploadPrefix.size())};
    co_return co_await remove_upload(std::move(upload));
  }

  STEPPE_CO_TRY(const io::Permits::Held turn, co_await parts_.row_changes.take(call.deadline()));
  const auto plan = [&, snapshot = core_.store.snapshot()] { return removal_writes(snapshot, call.space(), request); };
  STEPPE_CO_TRY(Writes writes, co_await io::run_blocking(core_.loop, plan));
  STEPPE_CO_TRY(const uint64_t index, co_await parts_.commit(std::move(writes)));

  reply.mutable_meta()->set_index(index);
  core_.log.info("content removed",
                 {{"namespace", call.space()}, {"name", request.name()}, {"by", call.identity().name()}});
  co_return Outcome<>();
}

}  // namespace steppe::content
