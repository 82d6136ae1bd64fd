#pragma once

#include <cstdint>

namespace steppe::schema {
class Task;
class TaskGroup;
}  // namespace steppe::schema

namespace steppe::model {

// Whether a task gets its workload identity as CONSUL_HTTP_TOKEN, where the built-in catalogue asks for tokens.
enum class TokenNeed : uint8_t {
  kNone,
  kImplied,  // it or its group has a service of the consul provider: it starts without one if no server answers
  kStated,   // it or its group has a consul block: it waits for one
};
TokenNeed consul_token_need(const schema::TaskGroup& group, const schema::Task& task);

}  // namespace steppe::model
