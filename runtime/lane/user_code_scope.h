// Whoever runs somebody's method goes outside of the lane meanwhile: the method may take for ever, and what
// came of its calls must not wait for its end. The thread keeps the baton but lends it to the attendant,
// which looks after lanes whose methods take long; each use of the library by the method takes it back for so
// long.
//
// Owner: a stack. Thread: the lane's. On other threads, on a lane that is stepped, and inside of one another,
// both do nothing.
#pragma once

namespace troupe {

class Lane;

// Returns whether this thread is the attendant, and has borrowed a lane from a running method.
bool is_monitor_thread();

// Around a method's code.
class Outside {
 public:
  Outside();
  ~Outside();
  Outside(const Outside&) = delete;
  Outside& operator=(const Outside&) = delete;

 private:
  Lane* lane_;
};

// Around what the library does for such code.
class Inside {
 public:
  Inside();
  ~Inside();
  Inside(const Inside&) = delete;
  Inside& operator=(const Inside&) = delete;
  bool was_outside() const { return lane_ != nullptr; }

 private:
  Lane* lane_;
};

}  // namespace troupe
