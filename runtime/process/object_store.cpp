#include "runtime/process/object_store.h"

#include "core/config/host_id.h"
#include "core/control/address.h"
#include "core/control/kj_error.h"
#include "runtime/objects/object_client.h"

namespace troupe {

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
            std::string here = host_id(), anothers;
            for (auto node : answer.getNodes()) {
              if (!node.getAlive() || node.getHostId() != here || node.getObjectsPath().size() == 0) continue;
              std::string path = (is_user ? node.getUsersObjectsPath() : node.getObjectsPath()).cStr();
              if (!is_denied(path)) return path;
              anothers = node.getName().cStr();
            }
            std::string why = "this machine has no cluster node with an object store";
            if (!anothers.empty()) why = "node " + anothers + " on this machine belongs to another user";
            kj::throwFatalException(
                kj_exception(Error(ErrorKind::unavailable, why + "; start one with `troupe node`")));
          });
    }
    return kj_exception(Error(ErrorKind::unavailable, "the head is unavailable"));
  };
  ObjectClient::get().configure(std::move(outside));
}

void leave_store() { ObjectClient::get().end(); }

}  // namespace troupe
