#include "agent/client/hooks/retry.h"

namespace steppe::client {

bool worth_retrying(const Error& error) {
  switch (error.code()) {
    case Code::kUnavailable:
    case Code::kIo:
    case Code::kExhausted:
    case Code::kTimeout:
    case Code::kCancelled:
    case Code::kNotHere:
    case Code::kUncertain: return true;
    case Code::kInvalid:
    case Code::kNotFound:
    case Code::kExists:
    case Code::kDenied:
    case Code::kCorrupt:
    case Code::kUnsupported: return false;
  }
  return false;
}

Error from_outside(const Error& error) {
  if (worth_retrying(error) || error.code() == Code::kInvalid || error.code() == Code::kUnsupported) return error;
  return {Code::kUnavailable, error.message()};
}

}  // namespace steppe::client
