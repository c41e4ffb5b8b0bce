// On a draining node, trials with local files stop at once, and the node waits until those are copied back.
//
// Owner: the worker that has such files. Thread: any.
#pragma once

namespace troupe::sweep {

class DrainGuard {
 public:
  DrainGuard();
  ~DrainGuard();
  DrainGuard(const DrainGuard&) = delete;
  DrainGuard& operator=(const DrainGuard&) = delete;
};

bool node_is_drained();
bool must_end();  // The node is draining or the sweep is interrupted. Call it in the worker's function.

}  // namespace troupe::sweep
