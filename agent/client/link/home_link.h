#pragma once

#include "init/base/result.h"
#include "init/io/task.h"
#include "init/io/wait.h"

namespace steppe::schema {
class HomeReportReply;
class HomeReportRequest;
class HomeWatchReply;
class HomeWatchRequest;
class PredecessorReply;
class PredecessorRequest;
class StartOrderReply;
class StartOrderRequest;
}  // namespace steppe::schema

namespace steppe::client {

// The methods of homes.proto that a node calls. Request and reply outlive a call.
// Loop thread of the client only.
class HomeLink {
 public:
  using Done = io::Task<Result<>>;

  virtual ~HomeLink() = default;
  virtual Done ask(const schema::HomeReportRequest& request, schema::HomeReportReply& reply, io::Deadline deadline) = 0;
  virtual Done ask(const schema::HomeWatchRequest& request, schema::HomeWatchReply& reply, io::Deadline deadline) = 0;
  virtual Done ask(const schema::PredecessorRequest& request, schema::PredecessorReply& reply,
                   io::Deadline deadline) = 0;
  virtual Done ask(const schema::StartOrderRequest& request, schema::StartOrderReply& reply, io::Deadline deadline) = 0;
};

}  // namespace steppe::client
