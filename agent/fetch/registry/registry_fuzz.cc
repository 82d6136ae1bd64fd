// Names, manifests, configurations, challenges, records and layers, as a registry or a job may send them.
#include <fcntl.h>

#include <cstdlib>
#include <filesystem>

#include "agent/fetch/registry/credentials.h"
#include "agent/fetch/registry/image_store.h"
#include "agent/fetch/registry/pull_order.h"
#include "agent/fetch/registry/reference.h"
#include "agent/fetch/resolving_connector.h"
#include "init/base/assert.h"
#include "init/base/or_default.h"

using namespace steppe;
using namespace steppe::registry;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  if (const auto name = Reference::parse(text); name.ok())
    STEPPE_ASSERT(or_default(Reference::parse(name->text())) == *name);
  const Platform platform = Platform::of_this_machine();
  const auto manifest = parse_manifest(text, platform);
  if (const auto image = parse_configuration(text, or_default(manifest).layers, platform); image.ok()) {
    (void)Stored::decode(Stored{.image = *image}.encode());
  }
  (void)parse_challenge(text);
  STEPPE_ASSERT(!refusal_reason(text).contains('\n'));
  (void)client::proxy_for({"http://proxy", "", {std::string(text)}}, {"http", "10.0.0.1", 80});

  (void)Stored::decode(text);
  (void)decode_pull_answer(text);
  (void)find_in_docker_config(text, "docker.io");
  if (size < 512) return 0;
  static const kernel::Beneath scratch = [] {
    std::string path = std::filesystem::temp_directory_path() / "fuzz-layer-XXXXXX";
    return kernel::Beneath::at(::mkdtemp(path.data())).value();
  }();
  scratch.make_directories("root", 0755).value();
  archive::MemorySource source(text);
  (void)unpack_layer(source, scratch.open("root", O_RDONLY | O_DIRECTORY).value(), {{Bytes::mib(4), 64}, {}});
  STEPPE_ASSERT(scratch.list("").value().size() == 1);  // nothing was made beside the layer
  scratch.remove_tree("root").value();
  return 0;
}
