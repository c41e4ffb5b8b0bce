#include "core/control/release_wire.h"

#include "core/control/kj_error.h"

namespace troupe {

void write_current_release(wire::Release::Builder to) {
  Release release = Release::current();
  to.setVersion(release.version.c_str());
  to.setProtocol(release.protocol);
  to.setOldestProtocol(release.oldest_protocol);
}

void require_compatible(const PeerRole& peer_role, wire::Release::Reader peer, const PeerRole& own_role) {
  Release release{peer.getVersion().cStr(), peer.getProtocol(), peer.getOldestProtocol()};
  auto compatible = check_compatible(peer_role, release, own_role, Release::current());
  if (!compatible) kj::throwFatalException(kj_exception(compatible.error()));
}

}  // namespace troupe
