// The part of EndpointLink that is a HomeLink.
#include "agent/client/link/home_link.h"

#include "agent/client/link/endpoint_link.h"
#include "agent/schema/homes.pb.h"

namespace steppe::client {
namespace {

template <endpoint::Method M, class Request, class Reply>
HomeLink::Done call_into(endpoint::Caller& caller, const Request& request, Reply& reply,
                         endpoint::CallContext context) {
  auto answer = co_await caller.call<M>(request, std::move(context));
  if (!answer.ok()) co_return Error(answer.error());
  reply = std::move(**answer);
  co_return Result<>();
}

}  // namespace

HomeLink::Done EndpointLink::ask(const schema::HomeReportRequest& request, schema::HomeReportReply& reply,
                                 io::Deadline deadline) {
  return call_into<endpoint::Method::kHomeReport>(caller_, request, reply,
                                                  context(std::move(deadline), request.secret_id()));
}

HomeLink::Done EndpointLink::ask(const schema::HomeWatchRequest& request, schema::HomeWatchReply& reply,
                                 io::Deadline deadline) {
  return call_into<endpoint::Method::kHomeWatch>(caller_, request, reply,
                                                 context(std::move(deadline), request.secret_id()));
}

HomeLink::Done EndpointLink::ask(const schema::StartOrderRequest& request, schema::StartOrderReply& reply,
                                 io::Deadline deadline) {
  return call_into<endpoint::Method::kAllocStartOrder>(caller_, request, reply,
                                                       context(std::move(deadline), request.secret_id()));
}

HomeLink::Done EndpointLink::ask(const schema::PredecessorRequest& request, schema::PredecessorReply& reply,
                                 io::Deadline deadline) {
  return call_into<endpoint::Method::kAllocPredecessors>(caller_, request, reply,
                                                         context(std::move(deadline), request.secret_id()));
}

}  // namespace steppe::client
