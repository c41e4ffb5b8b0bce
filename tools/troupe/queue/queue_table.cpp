#include "tools/troupe/queue/queue_table.h"

#include <cstdio>

#include "core/base/ids.h"
#include "tools/troupe/cli/table.h"

namespace troupe::tools {
namespace {

std::string percent(double share) {
  char text[32];
  std::snprintf(text, sizeof text, "%.0f %%", share * 100);
  return text;
}

}  // namespace

std::string show_queues(wire::Admin::QueuesResults::Reader from) {
  Table queues({"QUEUE", "PARENT", "WEIGHT", "WAITING", "RUNNING", "SHARE", "USED"});
  for (auto view : from.getQueues()) {
    auto queue = view.getQueue();
    char weight[32];
    std::snprintf(weight, sizeof weight, "%g", queue.getWeight());
    queues.add({queue.getName().cStr(), queue.getParent().size() == 0 ? "-" : queue.getParent().cStr(),
                weight, std::to_string(view.getWaiting()), std::to_string(view.getRunning()),
                percent(view.getShare()), show_amounts(view.getUsed())});
  }
  Table waiting({"WAITING", "NAME", "QUEUE", "PRIORITY", "SINCE", "REASON"});
  bool some = false;
  for (auto gang : from.getGangs()) {
    if (gang.getState().getPhase() != wire::GangPhase::WAITING || gang.getRemoved()) continue;
    some = true;
    auto spec = gang.getSpec();
    waiting.add({to_string(ActorId{spec.getGang()}), spec.getName().size() == 0 ? "-" : spec.getName().cStr(),
                 spec.getQueue().cStr(), std::to_string(spec.getPriority()),
                 show_age(gang.getSubmittedUnix()), gang.getState().getWaiting().cStr()});
  }
  return queues.text() + (some ? "\n" + waiting.text() : "");
}

}  // namespace troupe::tools
