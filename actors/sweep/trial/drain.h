// Trials whose files lie on a node that is drained end at once, and the node waits until those are home.
//
// Owner: who has such files. Thread: any.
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
bool must_end();  // for that, or since the sweep is interrupted; in the function that runs trials

}  // namespace troupe::sweep
