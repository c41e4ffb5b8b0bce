#include "runtime/call/constructor_arguments.h"

#include <cstdint>
#include <cstring>

#include "runtime/objects/object_client.h"

namespace troupe {
namespace {

constexpr std::uint16_t kObjectListMark = 0x7fff;  // Other arguments begin with the constructor's number.

struct ListedObject {
  std::uint64_t cluster, node, number, size;
};

}  // namespace

std::vector<std::byte> with_object_list(std::span<const std::byte> arguments, const Attachments& objects) {
  Writer all;
  if (std::uint64_t count = objects.size(); count > 0) {
    all.append(&kObjectListMark, sizeof kObjectListMark);
    all.append(&count, sizeof count);
    for (const Ref<Attachment>& attachment : objects) {
      const auto& object = static_cast<const ObjectHandle&>(*attachment);
      ListedObject listed{object.id().cluster, object.id().node.value, object.id().number, object.size()};
      all.append(&listed, sizeof listed);
    }
  }
  std::vector<std::byte> bytes(all.bytes().begin(), all.bytes().end());
  bytes.insert(bytes.end(), arguments.begin(), arguments.end());
  return bytes;
}

Attachments take_object_list(std::span<const std::byte>& arguments) {
  Attachments objects;
  if (arguments.size() < sizeof kObjectListMark ||
      std::memcmp(arguments.data(), &kObjectListMark, sizeof kObjectListMark) != 0)
    return objects;
  Reader from(arguments.subspan(sizeof kObjectListMark));
  std::uint64_t count = 0;
  for (from.read(&count, sizeof count); count > 0; --count) {
    ListedObject listed{};
    from.read(&listed, sizeof listed);
    ObjectId id{static_cast<std::uint32_t>(listed.cluster), {listed.node}, listed.number};
    objects.push_back(Ref<Attachment>::adopt(ObjectClient::get().receive_held(id, listed.size).leave()));
  }
  arguments = arguments.last(from.remaining());
  return objects;
}

}  // namespace troupe
