#include "image/fs/tar.h"

#include <format>
#include <utility>

#include "init/archive/entries.h"

namespace steppe::fs {
namespace {

constexpr size_t kBlock = 512;

struct Header {
  std::string name, link;
  uint32_t mode = 0, uid = 0, gid = 0;
  char type = '0';
};

void put_octal(char* at, size_t width, uint64_t value) {
  const std::string text = std::format("{:0{}o}", value, width - 1);
  std::memcpy(at, text.data(), std::min(width - 1, text.size()));
}

void append_block(std::string& out, const Header& header, uint64_t size, uint32_t time_s) {
  char block[kBlock] = {};
  std::memcpy(block, header.name.data(), std::min<size_t>(header.name.size(), 100));
  put_octal(block + 100, 8, header.mode);
  put_octal(block + 108, 8, header.uid);
  put_octal(block + 116, 8, header.gid);
  put_octal(block + 124, 12, size);
  put_octal(block + 136, 12, time_s);
  std::memset(block + 148, ' ', 8);
  block[156] = header.type;
  std::memcpy(block + 157, header.link.data(), std::min<size_t>(header.link.size(), 100));
  std::memcpy(block + 257, "ustar  ", 8);  // GNU's, with which 'L' and 'K' are understood
  uint32_t sum = 0;
  for (const char byte : block) sum += static_cast<uint8_t>(byte);
  std::memcpy(block + 148, std::format("{:06o}", sum).c_str(), 7);
  out.append(block, kBlock);
}

void append_data(std::string& out, std::string_view data) {
  out += data;
  out.append((kBlock - data.size() % kBlock) % kBlock, '\0');
}

// A member of type 'L' or 'K' in front of one whose name or link does not fit.
void append_long(std::string& out, char type, std::string_view text) {
  if (text.size() <= 100) return;
  append_block(out, {.name = "././@LongLink", .type = type}, text.size() + 1, 0);
  append_data(out, std::string(text) + '\0');
}

class TreeSink final : public archive::TarSink {
 public:
  Result<> begin(const archive::TarEntry& /*entry*/) override { return {}; }

  Result<> data(ByteView bytes) override {
    content_ += as_text(bytes);
    return {};
  }

  Result<> end(const archive::TarEntry& entry) override {
    STEPPE_TRY(Node node, node_of(entry));
    return tree.add(entry.name, std::move(node)).wrap("tar");
  }

  Tree tree;

 private:
  Result<Node> node_of(const archive::TarEntry& entry) {
    if (entry.type == '1') {
      STEPPE_TRY(const std::string source, clean_path(entry.link));
      const Node* linked = tree.find(source);
      if (linked != nullptr && linked->kind == NodeKind::kFile) return *linked;
      return Error(Code::kCorrupt, std::format("{}: a hard link to {}, which is not there", entry.name, entry.link));
    }

    Node node{.mode = entry.mode, .uid = entry.uid, .gid = entry.gid};
    for (const auto& [name, value] : entry.attributes) node.attributes.push_back(name);
    switch (entry.type) {
      case '0': node.content = make_content(std::exchange(content_, {})); break;
      case '5': node.kind = NodeKind::kDirectory; break;
      case '2':
        node.kind = NodeKind::kSymlink;
        node.target = entry.link;
        break;
      default: node.kind = NodeKind::kOther;
    }
    return node;
  }

  std::string content_;
};

}  // namespace

Result<std::string> write_tar(const Tree& tree, uint32_t time_s) {
  std::string out;
  for (const auto& [path, node] : tree.nodes()) {
    Header header{.name = path, .link = node.target, .mode = node.mode, .uid = node.uid, .gid = node.gid};
    switch (node.kind) {
      case NodeKind::kDirectory:
        header.type = '5';
        header.name += '/';
        break;
      case NodeKind::kFile: header.type = '0'; break;
      case NodeKind::kSymlink: header.type = '2'; break;
      case NodeKind::kOther:
        return Error(Code::kInvalid, std::format("{}: only files, directories and symlinks go into an image", path));
    }
    append_long(out, 'K', header.link);
    append_long(out, 'L', header.name);
    append_block(out, header, node.bytes().size(), time_s);
    append_data(out, node.bytes());
  }
  out.append(2 * kBlock, '\0');
  return out;
}

Result<Tree> read_tar(ByteView input, Bytes limit) {
  archive::MemorySource source(as_text(input));
  TreeSink sink;
  STEPPE_TRY_VOID(archive::read_tar(source, sink, {limit, Tree::kMaxNodes}, archive::Dialect::kWhole));
  return std::move(sink.tree);
}

}  // namespace steppe::fs
