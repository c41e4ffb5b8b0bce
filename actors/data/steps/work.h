// Runs a task: it opens a piece, applies the steps of the plan, and stores or writes the rows. Any worker may
// run it, on any thread. Errors: those of the files, of Python, and of a step that cannot run at all.
#pragma once

#include "actors/data/steps/block.h"

namespace troupe::data {

struct Worked {
  Block block;
  ObjectRef<Block> details;  // If the result does not fit in a message, `block` has only its references.
};

// What an actor of a pool keeps between its tasks.
struct PoolState {
  detail::BoundFunction function;
  PythonWorker python;
};

Worked work(const Plan& plan, const Piece& piece);
Worked work_in_pool(const Plan& plan, const Piece& piece, PoolState& state);

}  // namespace troupe::data
