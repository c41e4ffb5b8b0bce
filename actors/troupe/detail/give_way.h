// For a remote function or a method that runs many pieces of work, such as the trials of a sweep.
#pragma once

namespace troupe::detail {

// Call it before each piece, which then gets the queue's whole time limit. If it returns true, the resources
// are wanted elsewhere: a function should return, after which its worker exits, and a method should return so
// that its caller can release the placement group. It asks the head at most four times a second, and returns
// false if the head does not answer soon.
bool should_give_way();

}  // namespace troupe::detail
