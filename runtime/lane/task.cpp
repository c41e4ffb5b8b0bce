#include "runtime/lane/task.h"

namespace troupe {

#ifdef __x86_64__
[[gnu::target("prfchw")]]  // fetches for writing; older processors pass it by
#endif
void TaskQueue::take() {
  LaneTask* list = head_.exchange(nullptr, std::memory_order_acquire);
  LaneTask *ordered = nullptr, *newest = list;
  while (list != nullptr) {
    // Most are calls, of several cache lines that another processor has written.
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
