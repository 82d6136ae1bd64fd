#include "agent/server/volumes/volume_endpoint.h"

#include "agent/server/core/led.h"
#include "init/base/text.h"

namespace steppe::server {

void VolumeEndpoint::add_methods(endpoint::Dispatcher& dispatcher) {
  using enum endpoint::Method;
  const auto add = [&]<endpoint::Method M>(auto member) {
    dispatcher.add<M>(core_.loop, [this, member](const auto& request, const Call& call, auto& reply) {
      return led(core_, *this, member, request, call, reply);
    });
  };
  add.operator()<kVolumeList>(&VolumeEndpoint::list);
  add.operator()<kHostVolumeGet>(&VolumeEndpoint::get_host);
  add.operator()<kHostVolumeCreate>(&VolumeEndpoint::put_host);
  add.operator()<kHostVolumeRegister>(&VolumeEndpoint::put_host);
  add.operator()<kHostVolumeDelete>(&VolumeEndpoint::delete_host);
  add.operator()<kStickyClaimList>(&VolumeEndpoint::list_sticky);
  add.operator()<kStickyClaimDelete>(&VolumeEndpoint::delete_sticky);
  add.operator()<kCSIVolumeGet>(&VolumeEndpoint::get_csi);
  add.operator()<kCSIVolumeCreate>(&VolumeEndpoint::put_csi);
  add.operator()<kCSIVolumeRegister>(&VolumeEndpoint::put_csi);
  add.operator()<kCSIVolumeDelete>(&VolumeEndpoint::remove_csi);
  add.operator()<kCSIVolumeDeregister>(&VolumeEndpoint::remove_csi);
  add.operator()<kCSIVolumeUnpublish>(&VolumeEndpoint::detach);
  add.operator()<kCSIVolumeListExternal>(&VolumeEndpoint::list_external);
  add.operator()<kCSIVolumeListSnapshots>(&VolumeEndpoint::list_snapshots);
  add.operator()<kCSIVolumeCreateSnapshot>(&VolumeEndpoint::create_snapshots);
  add.operator()<kCSIVolumeDeleteSnapshot>(&VolumeEndpoint::delete_snapshot);
  add.operator()<kCSIVolumeClaim>(&VolumeEndpoint::claim);
  add.operator()<kCSIPluginList>(&VolumeEndpoint::read_plugins);
  add.operator()<kCSIPluginGet>(&VolumeEndpoint::read_plugins);
  add.operator()<kCSIPluginReport>(&VolumeEndpoint::report);
}

void add_header_secrets(std::string_view header, google::protobuf::Map<std::string, std::string>& secrets) {
  for (const std::string_view pair : split(header, ',')) {
    const size_t equals = pair.find('=');
    if (equals != std::string_view::npos) secrets[std::string(pair.substr(0, equals))] = pair.substr(equals + 1);
  }
}

endpoint::Outcome<> authorise_plugins(const endpoint::Call& call) {
  if (call.identity().allows(endpoint::Capability::kPluginRead, {})) return {};
  return endpoint::permission_denied();
}

std::string space_of_volume(const std::string& of_volume, const schema::WriteRequest& write) {
  if (!of_volume.empty()) return of_volume;
  return write.namespace_().empty() ? "default" : write.namespace_();
}

}  // namespace steppe::server
