#pragma once

#include "agent/content/store/parts.h"

namespace steppe::content {

// Pushing, listing, reading and removing a namespace's content. Knowing a digest grants nothing: a namespace gets a row
// only by uploading the bytes itself. Loop thread only.
class UserMethods {
 public:
  explicit UserMethods(StoreParts& parts) : parts_(parts), core_(parts.core) {}
  void add_methods(endpoint::Dispatcher& dispatcher);

 private:
  using Call = endpoint::Call;
  using Done = io::Task<endpoint::Outcome<>>;
  using Blob = io::Task<endpoint::Outcome<schema::ContentBlob>>;

  Done list(const schema::ContentListRequest& request, const Call& call, schema::ContentListReply& reply);
  Done find(const schema::ContentFindRequest& request, const Call& call, schema::ContentFindReply& reply);
  Done read(const schema::ContentReadRequest& request, const Call& call, schema::ContentReadReply& reply);
  Done write(const schema::ContentWriteRequest& request, const Call& call, schema::ContentWriteReply& reply);
  Done commit(const schema::ContentCommitRequest& request, const Call& call, schema::ContentCommitReply& reply);
  Done remove(const schema::ContentRemoveRequest& request, const Call& call, schema::GenericReply& reply);

  // These are in upload_room.cc.
  io::Task<std::vector<ServerFiles::Unfinished>> uploads_beside(ServerFiles::Upload own,
                                                                std::vector<std::string> owners);
  io::Task<void> drop_upload(ServerFiles::Upload upload);
  io::Task<void> free_a_place(ServerFiles::Upload upload);
  Done free_quota(ServerFiles::Upload upload, uint64_t size);
  Done free_disk(ServerFiles::Upload upload, uint64_t bytes);
  Done admit_upload(ServerFiles::Upload upload, uint64_t size, uint64_t arrived);

  Done commit_chunks(const schema::ContentCommitRequest& request, const Call& call, schema::ContentCommitReply& reply);
  // In chunk_commit.cc. Makes the upload that is named after the digest, or answers with the chunks that it lacks.
  Done assemble(const schema::ContentCommitRequest& request, const Call& call, schema::ContentCommitReply& reply);

  Done remove_upload(ServerFiles::Upload upload);
  endpoint::Outcome<> check_quota(const std::string& space, uint64_t more_bytes) const;
  Blob take_manifest(const schema::ContentCommitRequest& request, std::string space);
  Blob take_file(const schema::ContentCommitRequest& request, std::string space);
  io::Task<endpoint::Outcome<uint64_t>> write_rows(const schema::ContentBlob& blob, std::string tag);

  StoreParts& parts_;
  server::Core& core_;
};

}  // namespace steppe::content
