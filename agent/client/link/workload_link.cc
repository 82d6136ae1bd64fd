// The part of EndpointLink that is a WorkloadLink.
#include "agent/client/link/workload_link.h"

#include "agent/client/link/endpoint_link.h"
#include "agent/schema/tenancy.pb.h"

namespace steppe::client {

io::Task<Result<std::vector<Secret>>> EndpointLink::sign_identities(Signing what, io::Deadline deadline) {
  schema::SignIdentitiesRequest request;
  request.mutable_query()->set_region(region_);
  request.set_alloc_id(what.alloc_id);
  request.set_secret_id(what.node_secret.reveal());
  request.set_task(what.task);
  for (const std::string& name : what.names) request.add_names(name);
  auto reply = co_await caller_.call<endpoint::Method::kAllocSignIdentities>(
      request, context(std::move(deadline), what.node_secret.reveal()));
  if (!reply.ok()) co_return Error(reply.error());
  if ((*reply)->tokens_size() != request.names_size()) co_return Error(Code::kIo, "the servers signed too few tokens");
  std::vector<Secret> tokens;
  for (std::string& token : *(*reply)->mutable_tokens()) tokens.emplace_back(std::move(token));
  co_return tokens;
}

io::Task<Result<KnownVariables>> EndpointLink::watch_variables(Secret token, std::vector<VariableRead> keys,
                                                               uint64_t min_index, io::Deadline deadline) {
  schema::VariableWatchRequest request;
  request.mutable_query()->set_region(region_);
  request.mutable_query()->set_min_query_index(min_index);
  for (const VariableRead& key : keys) {
    schema::VariableAsk& ask = *request.add_asks();
    ask.set_namespace_(key.namespace_name);
    ask.set_path(key.path);
    ask.set_list(key.list);
  }
  const endpoint::CallContext as_task{.home = &home_,
                                      .token = std::move(token),
                                      .peer = {.role = endpoint::CertificateRole::kClient},
                                      .deadline = std::move(deadline)};
  auto reply = co_await caller_.call<endpoint::Method::kVariablesWatch>(request, as_task);
  if (!reply.ok()) co_return Error(reply.error());
  if ((*reply)->found_size() != request.asks_size()) co_return Error(Code::kIo, "the servers left variables out");
  KnownVariables known{.index = (*reply)->meta().index()};
  for (size_t i = 0; i < keys.size(); ++i)
    known.by_key.emplace(keys[i], KnownVariable::of(keys[i], (*reply)->found(static_cast<int>(i))));
  co_return known;
}

io::Task<Result<>> EndpointLink::check_identity(Secret node_secret, Secret token, io::Deadline deadline) {
  schema::CheckIdentityRequest request;
  request.mutable_query()->set_region(region_);
  request.set_token(token.reveal());
  auto reply = co_await caller_.call<endpoint::Method::kAllocCheckIdentity>(
      request, context(std::move(deadline), node_secret.reveal()));
  if (!reply.ok()) co_return Error(reply.error());
  co_return Result<>();
}

}  // namespace steppe::client
