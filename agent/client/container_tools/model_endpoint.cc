#include "agent/client/container_tools/model_endpoint.h"

#include "agent/model/hub/model_files.h"
#include "init/base/text.h"

namespace steppe::client {

void ModelEndpoint::serve(endpoint::Dispatcher& dispatcher) {
  dispatcher.add<endpoint::Method::kClientArtifactsLookUpModel>(client_.loop(),
                                                                std::bind_front(&ModelEndpoint::look_up, this));
}

io::Task<endpoint::Outcome<>> ModelEndpoint::look_up(const schema::ModelLookupRequest& request,
                                                     const endpoint::Call& call, schema::ModelLookupReply& reply) {
  if (!client_.ready() || client_.left()) co_return Error(Code::kUnavailable, "the client is starting or stopping");
  STEPPE_CO_TRY([[maybe_unused]] const io::Permits::Held turn, co_await turns_.take(call.deadline()));

  const std::string hub = hub::endpoint_in(client_.context().host_env.get());
  Result<schema::ModelPin> pin =
      co_await hub::look_up_in_child(client_.loop(), settings_, hub, request, call.deadline().stop);
  if (pin.ok()) *reply.mutable_pin() = *std::move(pin);
  else reply.set_failure(to_utf8(pin.error().message()));
  co_return endpoint::Outcome<>();
}

}  // namespace steppe::client
