#include "agent/server/volumes/volume_endpoint.h"

#include "agent/endpoint/denial.h"
#include "agent/server/core/led.h"
#include "init/base/text.h"

namespace steppe::server {

void VolumeEndpoint::add_methods(endpoint::Dispatcher& dispatcher) {
  using enum endpoint::Method;
  const LedMethods methods{dispatcher, core_, *this};
  methods.add<kVolumeList>(&VolumeEndpoint::list);
  methods.add<kHostVolumeGet>(&VolumeEndpoint::get_host);
  methods.add<kHostVolumeCreate>(&VolumeEndpoint::put_host);
  methods.add<kHostVolumeRegister>(&VolumeEndpoint::put_host);
  methods.add<kHostVolumeDelete>(&VolumeEndpoint::delete_host);
  methods.add<kStickyClaimList>(&VolumeEndpoint::list_sticky);
  methods.add<kStickyClaimDelete>(&VolumeEndpoint::delete_sticky);
  methods.add<kCSIVolumeGet>(&VolumeEndpoint::get_csi);
  methods.add<kCSIVolumeCreate>(&VolumeEndpoint::put_csi);
  methods.add<kCSIVolumeRegister>(&VolumeEndpoint::put_csi);
  methods.add<kCSIVolumeDelete>(&VolumeEndpoint::remove_csi);
  methods.add<kCSIVolumeDeregister>(&VolumeEndpoint::remove_csi);
  methods.add<kCSIVolumeUnpublish>(&VolumeEndpoint::detach);
  methods.add<kCSIVolumeListExternal>(&VolumeEndpoint::list_external);
  methods.add<kCSIVolumeListSnapshots>(&VolumeEndpoint::list_snapshots);
  methods.add<kCSIVolumeCreateSnapshot>(&VolumeEndpoint::create_snapshots);
  methods.add<kCSIVolumeDeleteSnapshot>(&VolumeEndpoint::delete_snapshot);
  methods.add<kCSIVolumeClaim>(&VolumeEndpoint::claim);
  methods.add<kCSIPluginList>(&VolumeEndpoint::read_plugins);
  methods.add<kCSIPluginGet>(&VolumeEndpoint::read_plugins);
  methods.add<kCSIPluginReport>(&VolumeEndpoint::report);
}

void add_header_secrets(std::string_view header, google::protobuf::Map<std::string, std::string>& secrets) {
  for (const std::string_view pair : split(header, ',')) {
    const size_t equals = pair.find('=');
    if (equals != std::string_view::npos) secrets[std::string(pair.substr(0, equals))] = pair.substr(equals + 1);
  }
}

endpoint::Outcome<> authorise_plugins(const endpoint::Call& call) {
  if (call.identity().allows(endpoint::Capability::kPluginRead, {})) return {};
  return endpoint::denied(call.identity(), endpoint::lack_of({endpoint::Capability::kPluginRead}));
}

std::string space_of_volume(const std::string& of_volume, const schema::WriteRequest& write) {
  if (!of_volume.empty()) return of_volume;
  return write.namespace_().empty() ? "default" : write.namespace_();
}

}  // namespace steppe::server
