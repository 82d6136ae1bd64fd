#pragma once

#include <string_view>

#include "init/base/result.h"

namespace steppe::schema {
class Job;
class RequestedDevice;
class Task;
}  // namespace steppe::schema

// A task asks for all healthy devices by a meta key, which Nomad parses too. Pure.
namespace steppe::model {

// The `count` of such a block is the least number that the task runs with.
bool asks_for_all(const schema::Task& task, const schema::RequestedDevice& ask);
// kInvalid names the group or task, and what to write.
Result<> check_device_asks(const schema::Job& job);

struct DeviceName {
  std::string_view vendor, type, model;
};
// `requested` is "type", "vendor/type" or "vendor/type/model".
bool device_name_matches(std::string_view requested, DeviceName device);

}  // namespace steppe::model
