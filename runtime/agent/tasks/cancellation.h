// Lets the caller cancel a call that the schema marks as cancellable. Cap'n Proto 1.0 and later read that
// from the schema, and earlier versions need this call. Thread: the control thread.
#pragma once

#include <capnp/common.h>

namespace troupe::node_tasks {

template <class Context>
void allow_cancellation([[maybe_unused]] Context& context) {
#if CAPNP_VERSION < 1000000
  context.allowCancellation();
#endif
}

}  // namespace troupe::node_tasks
