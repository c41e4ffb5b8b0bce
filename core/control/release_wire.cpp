#include "core/control/release_wire.h"

#include "core/control/kj_error.h"
#include "core/protocol/blobs.capnp.h"

namespace troupe {

void write_current_release(wire::Release::Builder to) {
  Release release = Release::current();
  to.setVersion(release.version.c_str());
  to.setProtocol(release.protocol);
  to.setOldestProtocol(release.oldest_protocol);
}

Release read_release(wire::Release::Reader from) {
  return {from.getVersion().cStr(), from.getProtocol(), from.getOldestProtocol()};
}

kj::Promise<void> check_head_release(wire::Head::Client head, bool states_release, PeerRole role) {
  if (states_release) return kj::READY_NOW;
  // Only the head of release 0.1 has no blob store.
  auto probe = head.castAs<wire::Door>().blobsRequest().send().ignoreResult();
  return probe.catch_([role = std::move(role)](kj::Exception&& failure) -> kj::Promise<void> {
    if (failure.getType() != kj::Exception::Type::UNIMPLEMENTED) return kj::mv(failure);
    return kj_exception(check_compatible({"the head"}, Release::v0_1(), role, Release::current()).error());
  });
}

}  // namespace troupe
