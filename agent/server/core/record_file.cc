#include "agent/server/core/record_file.h"

#include <google/protobuf/message.h>

#include <format>

#include "init/frame/frame.h"

namespace steppe::server {
namespace {

constexpr uint16_t kKeptVersion = 1;
constexpr uint16_t kKeptTag = 1;

}  // namespace

io::Task<Result<bool>> read_record(io::Directory& directory, std::string name, google::protobuf::Message& into) {
  auto bytes = co_await io::read_file(directory, name, Bytes::mib(1));
  if (!bytes.ok() && bytes.error().code() == Code::kNotFound) co_return false;
  const std::string what = std::format("the server's file \"{}\"", name);
  if (!bytes.ok()) co_return std::move(bytes).error().wrap(what);
  const auto frame = frame::decode(as_bytes(*bytes), frame::kServerIdentity, kKeptVersion);
  if (frame.ok() && into.ParseFromString(std::string(frame->text(kKeptTag)))) co_return true;
  if (!frame.ok() && frame.error().code() == Code::kUnsupported)
    co_return Error(Code::kUnsupported, what + " was written by a newer version: start that one");
  co_return Error(Code::kCorrupt, what + " is damaged");
}

io::Task<Result<>> write_record(io::Directory& directory, std::string name, const google::protobuf::Message& message) {
  frame::Builder frame(frame::kServerIdentity, kKeptVersion);
  return io::replace_file(directory, std::move(name), frame.text(kKeptTag, message.SerializeAsString()).finish());
}

}  // namespace steppe::server
