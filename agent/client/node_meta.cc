#include "agent/client/node_meta.h"

#include <algorithm>
#include <format>

#include "agent/client/client.h"
#include "agent/model/meta_change.h"
#include "agent/schema/api.pb.h"
#include "agent/schema/codec.h"
#include "agent/schema/node.pb.h"
#include "init/io/posix_disk.h"

namespace steppe::client {
namespace {

constexpr const char* kMetaFile = "node_meta.json";  // {"Dynamic": {"rack": "r1", "gone": null}}
constexpr Bytes kLongestMetaFile = Bytes::mib(4);

void show_changes(const MetaChanges& changes, google::protobuf::Map<std::string, schema::Value>* out) {
  for (const auto& [key, text] : changes) {
    if (text) (*out)[key].set_text(*text);
    else (*out)[key].set_null(true);
  }
}

endpoint::Outcome<MetaChanges> changes_of(const google::protobuf::Map<std::string, schema::Value>& meta) {
  MetaChanges changes;
  for (const auto& [key, value] : meta) {
    if (const Result<> valid = model::check_meta_change(key, value); !valid.ok())
      return endpoint::bad_request(valid.error().message());
    changes[key] = value.has_text() ? std::optional(value.text()) : std::nullopt;
  }
  return changes;
}

}  // namespace

io::Task<Result<MetaChanges>> read_meta_changes(io::Loop& loop, std::string state_dir) {
  STEPPE_CO_TRY(const std::unique_ptr<io::Directory> files,
                io::open_posix_directory(loop, state_dir, io::DiskCalls::kOnPool));
  const Result<std::string> text = co_await io::read_file(*files, kMetaFile, kLongestMetaFile);
  if (!text.ok() && text.error().code() == Code::kNotFound) co_return MetaChanges();
  if (!text.ok()) co_return text.error();
  schema::NodeMetaReply kept;
  STEPPE_CO_TRY_VOID(schema::read_json(*text, &kept).wrap(kMetaFile));
  const endpoint::Outcome<MetaChanges> changes = changes_of(kept.dynamic());
  if (!changes.ok()) co_return Error(Code::kCorrupt, std::format("{}: {}", kMetaFile, changes.error().message()));
  co_return *changes;
}

io::Task<Result<>> keep_meta_changes(io::Loop& loop, std::string state_dir, MetaChanges changes) {
  STEPPE_CO_TRY(const std::unique_ptr<io::Directory> files,
                io::open_posix_directory(loop, state_dir, io::DiskCalls::kOnPool));
  schema::NodeMetaReply kept;
  show_changes(changes, kept.mutable_dynamic());
  co_return co_await io::replace_file(*files, kMetaFile, schema::write_json(kept));
}

void NodeMeta::serve(endpoint::Dispatcher& dispatcher) {
  dispatcher.add<endpoint::Method::kNodeMetaRead>(
      client_.loop(), [this](const auto&, const endpoint::Call&, auto& reply) -> io::Task<endpoint::Outcome<>> {
        co_return show(reply);
      });

  const auto change = [this](const auto& request, const endpoint::Call&, auto& reply) { return apply(request, reply); };
  dispatcher.add<endpoint::Method::kNodeMetaApply>(client_.loop(), change);
  dispatcher.add<endpoint::Method::kClientMetaApply>(client_.loop(), change);
}

endpoint::Outcome<> NodeMeta::show(schema::NodeMetaReply& reply) {
  if (client_.node().id().empty()) return endpoint::Failure(503, Code::kUnavailable, "the client is starting");
  *reply.mutable_all() = client_.node().meta();
  show_changes(client_.meta_changes(), reply.mutable_dynamic());
  for (const auto& [key, value] : client_.configured_meta()) (*reply.mutable_static_())[key] = value;
  return {};
}

io::Task<endpoint::Outcome<>> NodeMeta::apply(const schema::NodeMetaApplyRequest& request,
                                              schema::NodeMetaReply& reply) {
  if (request.meta().empty()) co_return endpoint::bad_request("missing required Meta object");
  STEPPE_CO_TRY(MetaChanges changes, changes_of(request.meta()));
  if (client_.left() || client_.node().id().empty())
    co_return endpoint::Failure(503, Code::kUnavailable, "the client is starting or stopping");
  if (!request.node_id().empty() && request.node_id() != client_.node().id())
    co_return endpoint::Failure(404, Code::kNotHere, "No path to node");

  // A queued change must not undo one that has overtaken it.
  const MonoTime now = client_.loop().now();
  for (const auto& [key, value] : request.meta()) {
    const auto age = request.age_ns().find(key);
    if (age == request.age_ns().end()) set_at_[key] = now;
    else if (set_at_.contains(key) && now - set_at_[key] < Duration(age->second)) changes.erase(key);
  }

  STEPPE_CO_TRY_VOID(co_await client_.change_meta(std::move(changes)));
  co_return show(reply);
}

}  // namespace steppe::client
