// While an object of this class exists, the waits of its thread do not lend the running function's resources.
//
// It is for waits whose result needs none of those resources, such as a call to an actor that is already
// running. Otherwise a slow reply lets other work start on the function's CPUs and stay there. It must be a
// local variable.
#pragma once

namespace troupe::detail {

class KeepResources {
 public:
  KeepResources();
  ~KeepResources();
  KeepResources(const KeepResources&) = delete;
  KeepResources& operator=(const KeepResources&) = delete;

  static bool is_active();
};

}  // namespace troupe::detail
