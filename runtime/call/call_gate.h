// Lets a built-in actor reject calls before they run. Its cell calls it under the lane's lock.
#pragma once

#include <optional>

#include "core/base/error.h"

namespace troupe {

class Invocation;

class CallGate {
 public:
  // It is called when a call arrives, and again when the call is about to start. An error fails the call.
  virtual std::optional<Error> refusal_of(const Invocation& call) = 0;
  virtual void on_start(const Invocation& call) = 0;
  // It is also called for rejected calls. The call no longer counts as started.
  virtual void on_finish(const Invocation* call) = 0;

 protected:
  ~CallGate() = default;
};

}  // namespace troupe
