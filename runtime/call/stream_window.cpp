#include "runtime/call/stream_window.h"

#include "runtime/objects/object_handle.h"

namespace troupe {

std::uint64_t stream_item_size(std::size_t encoded, const Attachments* attachments) {
  std::uint64_t size = encoded;
  if (attachments == nullptr) return size;
  for (const Ref<Attachment>& attachment : *attachments) {
    if (attachment->kind() == Attachment::Kind::object)
      size += static_cast<ObjectHandle&>(*attachment).size();
  }
  return size;
}

}  // namespace troupe
