// Makes the functions of one worker wait until the node has admitted them and has their object arguments in
// memory. docs/design/functions.md explains admission.
//
// Owner: FunctionWorker. It uses the lock of that worker's lane.
#pragma once

#include <cstdint>
#include <unordered_map>
#include <vector>

#include "runtime/call/invocation.h"
#include "runtime/objects/object_handle.h"

namespace troupe::detail {

class ArgumentLoader {
 public:
  ArgumentLoader() = default;
  ~ArgumentLoader();
  ArgumentLoader(const ArgumentLoader&) = delete;

  // It is called in place of the function's own code, and blocks. Throws if the function is canceled.
  void load(Invocation& function);
  void release(const Invocation* function);  // Ends its admission, if it has one. Requires the lane's lock.
  // Ends the admission of this process's latest function, which waits and may need other work to be admitted.
  // Any thread may call it.
  static void release_while_waiting();

 private:
  std::unordered_map<const Invocation*, std::uint64_t> tickets_;
  std::vector<ObjectId> previous_;  // The arguments of the last function.
};

}  // namespace troupe::detail
