// Lets a built-in actor turn calls away before they run. Its cell calls it under the lane's baton.
#pragma once

#include <optional>

#include "core/base/error.h"

namespace troupe {

class Invocation;

class CallGate {
 public:
  // It is asked when a call arrives, and again when the call is about to start. An error fails the call.
  virtual std::optional<Error> refusal_of(const Invocation& call) = 0;
  virtual void on_start(const Invocation& call) = 0;
  // It is also told of calls that were refused. The call is no longer among the started ones.
  virtual void on_finish(const Invocation* call) = 0;

 protected:
  ~CallGate() = default;
};

}  // namespace troupe
