#include "runtime/lane/task.h"

namespace troupe {

#ifdef __x86_64__
[[gnu::target("prfchw")]]  // Prefetches for writing. Older CPUs ignore the instruction.
#endif
void TaskQueue::take() {
  LaneTask* list = head_.exchange(nullptr, std::memory_order_acquire);
  tsan::acquire(&head_);
  LaneTask *ordered = nullptr, *newest = list;
  while (list != nullptr) {
    // Most tasks are calls, which span several cache lines that another CPU has written.
    for (int line = 0; line < 4; ++line)
      __builtin_prefetch(reinterpret_cast<const char*>(list) + 64L * line, 1);
    LaneTask* next = list->next_;
    list->next_ = ordered;
    ordered = list;
    list = next;
  }
  (first_ != nullptr ? last_->next_ : first_) = ordered;
  last_ = newest;
}

}  // namespace troupe
