// Sends this process's gang requests through its session. All requests are idempotent.
//
// Owner: ControlPlane. Thread: the control thread, which also runs the callbacks.
#pragma once

#include "runtime/process/gang.h"
#include "runtime/process/head_session.h"
#include "runtime/process/process.h"

namespace troupe {

class GangClient {
 public:
  explicit GangClient(HeadSession& session) : session_(session) {}

  void create(GangRequest request, const Answer<GangUpdate>& answer);
  void await(GangId gang, std::optional<std::uint32_t> after, const Answer<GangUpdate>& answer);
  void remove(GangId gang);

 private:
  HeadSession& session_;
};

}  // namespace troupe
