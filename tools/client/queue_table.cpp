#include "tools/client/queue_table.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdio>
#include <map>

#include "core/base/ids.h"
#include "core/cluster/wire.h"
#include "core/text/units.h"
#include "runtime/slurm/hostlist.h"
#include "tools/client/table.h"

namespace troupe::tools {
namespace {

std::string percent(double share) {
  char text[32];
  std::snprintf(text, sizeof text, "%.0f %%", share * 100);
  return text;
}

std::string amounts_cell(const std::string& amounts) { return amounts.empty() ? "-" : amounts; }

std::string limit_cell(wire::Queue::Reader queue) {
  std::string out = show_amounts(queue.getLimit());
  for (auto name : queue.getForbidden()) out += fmt::format("{}{} 0", out.empty() ? "" : ", ", name.cStr());
  return amounts_cell(out);
}

std::string time_limit_cell(std::int64_t milliseconds) {
  return milliseconds == 0 ? "-" : text::format_limit(std::chrono::milliseconds(milliseconds));
}

// Returns an empty string if no queue restricts or favors any user.
std::string show_queue_access(wire::Admin::QueuesResults::Reader from) {
  Table table({"QUEUE", "MAX PRIORITY", "MEMBERS"});
  bool has_rules = false;
  std::map<std::string, std::string> members_of{{"", "(everybody)"}};
  for (auto view : from.getQueues()) {  // Parents come before their children.
    auto queue = view.getQueue();
    std::string& members = members_of[queue.getName()];
    for (auto name : queue.getMembers()) members += (members.empty() ? "" : ", ") + std::string(name.cStr());
    if (members.empty()) members = queue.hasMembers() ? "(nobody)" : members_of[queue.getParent()];
    has_rules = has_rules || queue.hasMembers() || queue.getMaxPriority() != 0;
    table.add({queue.getName().cStr(), std::to_string(queue.getMaxPriority()), members});
  }
  return has_rules ? "\n" + table.text() : "";
}

std::string binding_cell(wire::Queue::Reader queue) {
  std::string names = slurm::compress_hostlist(read_texts(queue.getNodeNames()));
  std::string labels = fmt::to_string(fmt::join(read_texts(queue.getNodeLabels()), " and "));
  return amounts_cell(names + (names.empty() || labels.empty() ? "" : " or ") + labels);
}

// Returns an empty string if no queue is bound to nodes, limits its users or reclaims from all work.
std::string show_queue_rules(wire::Admin::QueuesResults::Reader from) {
  Table table({"QUEUE", "USER LIMIT", "RECLAIM", "BOUND TO", "NODES"});
  bool has_rules = false;
  for (auto view : from.getQueues()) {
    auto queue = view.getQueue();
    std::string limit = show_amounts(queue.getUserLimit());
    if (queue.getUserJobs() > 0)
      limit += fmt::format("{}jobs {}", limit.empty() ? "" : ", ", queue.getUserJobs());
    has_rules = has_rules || !limit.empty() || queue.getReclaimsAll() || queue.hasNodeNames();
    table.add({queue.getName().cStr(), amounts_cell(limit), queue.getReclaimsAll() ? "all" : "preemptible",
               binding_cell(queue), amounts_cell(slurm::compress_hostlist(read_texts(view.getNodes())))});
  }
  return has_rules ? "\n" + table.text() : "";
}

}  // namespace

std::string show_queues(wire::Admin::QueuesResults::Reader from, std::size_t waiting_jobs,
                        std::size_t max_rows) {
  Table queues({"QUEUE", "PARENT", "WEIGHT", "WAITING", "RUNNING", "SHARE", "USED", "QUOTA", "LIMIT",
                "DEFAULT TIME", "MAX TIME"});
  for (auto view : from.getQueues()) {
    auto queue = view.getQueue();
    char weight[32];
    std::snprintf(weight, sizeof weight, "%g", queue.getWeight());
    queues.add({queue.getName().cStr(), queue.getParent().size() == 0 ? "-" : queue.getParent().cStr(),
                weight, std::to_string(view.getWaiting()), std::to_string(view.getRunning()),
                percent(view.getShare()), amounts_cell(show_amounts(view.getUsed())),
                amounts_cell(show_amounts(queue.getQuota())), limit_cell(queue),
                time_limit_cell(queue.getDefaultTimeLimitMs()), time_limit_cell(queue.getMaxTimeLimitMs())});
  }
  Table waiting({"WAITING", "NAME", "QUEUE", "PRIORITY", "SINCE", "REASON"});
  std::size_t gangs = 0;
  std::size_t gangs_of_jobs = 0;
  for (auto gang : from.getGangs()) {
    if (gang.getState().getPhase() != wire::GangPhase::WAITING || gang.getRemoved()) continue;
    auto spec = gang.getSpec();
    bool is_of_job = spec.getGang() >> 63 != 0;  // See gang_of_attempt().
    if (is_of_job) ++gangs_of_jobs;
    if (++gangs > max_rows) continue;
    waiting.add({is_of_job ? std::to_string(gang.getJob()) : to_string(ActorId{spec.getGang()}),
                 spec.getName().size() == 0 ? "-" : spec.getName().cStr(), spec.getQueue().cStr(),
                 std::to_string(spec.getPriority()), show_age(gang.getSubmittedUnix()),
                 gang.getState().getWaiting().cStr()});
  }
  std::string out = queues.text() + show_queue_rules(from) + show_queue_access(from) +
                    (gangs > 0 ? "\n" + waiting.text() : "");
  std::size_t shown = std::min(gangs, max_rows);
  std::size_t total = gangs - gangs_of_jobs + std::max(gangs_of_jobs, waiting_jobs);
  if (total > shown)
    out += fmt::format("… {} more waiting, {} in total; see `troupe job list --state waiting`\n",
                       total - shown, total);
  return out;
}

}  // namespace troupe::tools
