#pragma once

#include <functional>
#include <string>
#include <vector>

#include "agent/cli/content/upload.h"

namespace steppe::cli {

// The files of an OCI layout, or of an archive that `docker save`, podman or skopeo wrote, by their names.
using FindImageFile = std::function<Result<LocalBlob>(const std::string& name)>;

// Opens a layout's folder, or a tar archive, which may be compressed. Blocks.
Result<FindImageFile> open_image_files(const std::string& path, const Environment& environment);
Result<FindImageFile> open_image_archive(LocalBlob archive, const Environment& environment);

// An image in the order in which a registry takes it.
struct LocalImage {
  struct Manifest {
    std::string text, media_type;
  };

  std::string name;  // as the files have it: with a repository, only a tag, or empty
  std::vector<LocalBlob> blobs;
  std::vector<Manifest> manifests;  // The last one gets the tag.
};

// Reads the only image, or else the one whose name or tag is in `wanted`. An index keeps its digest unless the files lack
// some of its platforms. Blocks.
Result<LocalImage> read_local_image(const FindImageFile& find, const std::string& wanted);

}  // namespace steppe::cli
