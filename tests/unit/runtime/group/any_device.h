// Lets the tests of groups run on CPUs, and with TROUPE_TEST_ON_GPU=1 on emulated GPUs.
#pragma once

#include <utility>

#include "runtime/group/communicator.h"

namespace troupe::test {

bool tests_run_on_gpus();
// The CPU, or the rank's GPU.
Device test_device(int rank);

// A Communicator that takes CPU tensors on any device. On a GPU it passes device pointers whose contents are
// the CPU tensors' memory, so views and overlaps are preserved.
class Rank {
 public:
  Rank(Communicator& communicator) : communicator_(communicator) {}

#define TROUPE_FORWARD(name)                                                     \
  template <class... Arguments>                                                  \
  decltype(auto) name(Arguments&&... arguments) const {                          \
    return communicator_.name(on_device(std::forward<Arguments>(arguments))...); \
  }
  TROUPE_FORWARD(rank)
  TROUPE_FORWARD(size)
  TROUPE_FORWARD(options)
  TROUPE_FORWARD(barrier)
  TROUPE_FORWARD(broadcast)
  TROUPE_FORWARD(all_reduce)
  TROUPE_FORWARD(reduce)
  TROUPE_FORWARD(reduce_scatter)
  TROUPE_FORWARD(all_gather)
  TROUPE_FORWARD(gather)
  TROUPE_FORWARD(scatter)
  TROUPE_FORWARD(all_to_all)
  TROUPE_FORWARD(send)
  TROUPE_FORWARD(recv)
  TROUPE_FORWARD(send_recv)
  TROUPE_FORWARD(split)
  TROUPE_FORWARD(submit)
  TROUPE_FORWARD(run)
  TROUPE_FORWARD(help)
  TROUPE_FORWARD(abort)
  TROUPE_FORWARD(broken)
#undef TROUPE_FORWARD

  Communicator& communicator() const { return communicator_; }

 private:
  Tensor on_device(const Tensor& tensor) const;
  Operation on_device(Operation operation) const;
  template <class Other>
  Other on_device(Other other) const {
    return other;
  }

  Communicator& communicator_;
};

}  // namespace troupe::test
