#include "agent/client/api/disk_giver.h"

#include <algorithm>

#include "agent/client/client.h"
#include "agent/client/disk_transfer/disk_mirror.h"
#include "agent/schema/node.pb.h"
#include "agent/schema/nodes.pb.h"

namespace steppe::client {

void DiskGiver::serve(endpoint::Dispatcher& dispatcher) {
  dispatcher.add<endpoint::Method::kAllocationsDiskPiece>(
      client_.loop(), [this](const auto& request, const endpoint::Call&, auto& reply) { return give(request, reply); });
}

io::Task<endpoint::Outcome<>> DiskGiver::give(const schema::DiskPieceRequest& request, schema::DiskPieceReply& reply) {
  const std::string secret = client_.node().secret_id();
  if (secret.empty() || !client_.ready() || client_.left())
    co_return endpoint::Failure(503, Code::kUnavailable, "the client is starting or stopping");
  if (!equal_in_constant_time(request.token(), token_(secret, request.alloc_id())))
    co_return endpoint::permission_denied();
  AllocRunner* alloc = client_.find(request.alloc_id());
  if (alloc == nullptr) co_return endpoint::Failure(404, Code::kNotFound, "its node has no such alloc any more");
  alloc->disk().note_wanted();
  // UPGRADE-FROM(0.3.0): its nodes ask without a step if they cannot keep the files' attributes. After an error they would
  // start with an empty disk, so they wait for their upgrade instead.
  if (!alloc->finished() || !request.has_step()) {
    reply.set_in_use(true);
    co_return endpoint::Outcome<>();
  }
  std::vector<std::string> tasks;
  for (const auto& task : alloc->tasks()) tasks.push_back(task->name());
  std::erase_if(passes_, [this](const auto& entry) { return client_.find(entry.first) == nullptr; });
  std::shared_ptr<DiskSourcePass> pass = std::exchange(passes_[request.alloc_id()], nullptr);
  if (pass == nullptr) pass = std::make_shared<DiskSourcePass>();

  auto read = [&, &context = client_.context()]() -> Result<> {
    STEPPE_TRY(const kernel::Beneath directory, context.alloc_root.sub(request.alloc_id()));
    if (!std::ranges::contains(kept_directories(tasks), request.step().directory())) {
      reply.mutable_answer()->set_missing(true);
      return {};
    }
    return pass->take(directory, context.alloc_root_path + "/" + request.alloc_id(), request.step(), reply);
  };
  const Result<> done = co_await io::run_blocking(client_.loop(), std::move(read));
  passes_[request.alloc_id()] = std::move(pass);

  if (!done.ok() && (done.error().code() == Code::kUnavailable || done.error().code() == Code::kExists))
    co_return endpoint::Failure(503, Code::kUnavailable, done.error().message());
  // Asking again would not help.
  if (!done.ok()) co_return endpoint::Failure(500, Code::kInvalid, done.error().message());
  // What was removed meanwhile was read in part.
  alloc = client_.find(request.alloc_id());
  if (alloc == nullptr || alloc->destroyed())
    co_return endpoint::Failure(404, Code::kNotFound, "it was collected while it was read");
  co_return endpoint::Outcome<>();
}

}  // namespace steppe::client
