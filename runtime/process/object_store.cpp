#include "runtime/process/object_store.h"

#include <algorithm>
#include <vector>

#include "core/config/host_id.h"
#include "core/control/address.h"
#include "core/control/kj_error.h"
#include "runtime/objects/object_client.h"

namespace troupe {
namespace {

// Returns the socket of a store on this machine, or else the addresses of those that a remote driver tries.
std::string choose_store(capnp::List<wire::NodeView>::Reader nodes, bool is_user) {
  constexpr std::size_t kMaxCandidates = 3;
  std::string here = host_id();
  std::vector<wire::NodeView::Reader> remote;
  for (auto node : nodes) {
    if (!node.getAlive() || node.getObjectsPath().size() == 0) continue;
    std::string path = (is_user ? node.getUsersObjectsPath() : node.getObjectsPath()).cStr();
    if (node.getHostId() == here && !is_denied(path)) return path;
    if (node.getObjectsPort() != 0) remote.push_back(node);
  }
  if (remote.empty()) {
    kj::throwFatalException(
        kj_exception(Error(ErrorKind::unavailable,
                           "the cluster has no node with an object store; start one with `troupe node`")));
  }
  // The oldest node that is not draining is the likeliest to stay.
  std::ranges::sort(remote, {},
                    [](wire::NodeView::Reader node) { return std::pair(node.getClosed(), node.getNode()); });
  std::string addresses;
  for (std::size_t i = 0; i < std::min(remote.size(), kMaxCandidates); ++i) {
    Address address;
    address.host = remote[i].getAddress().cStr();
    address.port = remote[i].getObjectsPort();
    addresses += (i > 0 ? "," : "") + address.text();
  }
  return addresses;
}

}  // namespace

void use_worker_store(ControlLoop& loop, const Token& token, const std::string& socket_dir) {
  ObjectClient::Outside outside;
  outside.loop = &loop;
  outside.token = token;
  outside.find_store = [path = socket_dir + "/objects"]() -> kj::Promise<std::string> { return path; };
  ObjectClient::get().configure(std::move(outside));
}

void use_driver_store(ControlLoop& loop, const Token& token, Participant& participant) {
  ObjectClient::Outside outside;
  outside.loop = &loop;
  outside.token = token;
  outside.find_store = [&participant, is_user = !token.claim().empty()]() -> kj::Promise<std::string> {
    KJ_IF_MAYBE (session, participant.plane().session()) {
      return session->nodesRequest().send().then(
          [is_user](capnp::Response<wire::Session::NodesResults> answer) {
            return choose_store(answer.getNodes(), is_user);
          });
    }
    return kj_exception(Error(ErrorKind::unavailable, "the head is unavailable"));
  };
  ObjectClient::get().configure(std::move(outside));
}

void leave_store() { ObjectClient::get().end(); }

}  // namespace troupe
