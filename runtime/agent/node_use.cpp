#include "runtime/agent/node_use.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cmath>
#include <filesystem>
#include <fstream>
#include <sstream>

#include "core/os/cpu_use.h"
#include "core/os/memory_use.h"
#include "core/telemetry/notes.h"
#include "core/telemetry/text.h"
#include "runtime/agent/gpu_use.h"

namespace troupe {
namespace {

constexpr auto kHistoryInterval = std::chrono::minutes(2);
constexpr std::size_t kHistoryEntries = 180;

// Returns the bytes that all interfaces except the loopback have received and sent.
double network_bytes() {
  constexpr int kSentField = 8;
  std::ifstream in("/proc/net/dev");
  double sum = 0;
  for (std::string line; std::getline(in, line);) {
    std::size_t colon = line.find(':');
    if (colon == std::string::npos || line.find(" lo:") != std::string::npos) continue;
    std::istringstream fields(line.substr(colon + 1));
    double value = 0;
    for (int field = 0; field <= kSentField && fields >> value; ++field)
      if (field == 0 || field == kSentField) sum += value;
  }
  return sum;
}

// Returns the busy ticks and the total ticks.
std::pair<double, double> machine_ticks() {
  std::ifstream in("/proc/stat");
  in.ignore(3);
  double busy = 0, all = 0, ticks = 0;
  for (int field = 0; field < 8 && in >> ticks; ++field) {
    all += ticks;
    busy += field == 3 || field == 4 ? 0 : ticks;  // These are idle and iowait.
  }
  return {busy, all};
}

}  // namespace

void NodeUse::set(const char* name, const char* help, double value, telemetry::Labels labels) {
  labels.emplace_back("node", name_);
  (*gauges_.insert(*find_series(telemetry::Kind::gauge, name, help, labels)).first)->set(value);
}

// A node that was declared lost may come back under another name.
void NodeUse::rename(const NodeSnapshot& snapshot) {
  for (telemetry::Series* gauge : std::exchange(gauges_, {})) gauge->set(NAN);
  telemetry::post(telemetry::Note{"nodes", name_});
  telemetry::post(telemetry::Note{"history of node " + name_, "use"});
  history_due_ = {};
  telemetry::post_alert("disk", name_, "");
  for (std::size_t slot = 0; slot < snapshot.holders.size(); ++slot)
    telemetry::post_alert("idle_gpu", name_ + "/" + std::to_string(slot), "");
  name_ = snapshot.name;
}

std::string NodeUse::sample_gpus(const NodeSnapshot& snapshot) {
  std::string out;
  for (unsigned slot = 0; slot < snapshot.holders.size(); ++slot) {
    auto use = gpu_use(slot);
    if (!use) continue;
    if (use->busy > 0 || snapshot.holders[slot].empty()) idle_.erase(slot);
    auto idle = sampled_at_ - idle_.try_emplace(slot, sampled_at_).first->second;
    std::string gpu = std::to_string(slot);
    set("troupe_gpu_busy_ratio", "Fraction of time that a GPU is busy.", use->busy, {{"gpu", gpu}});
    set("troupe_gpu_memory_used_bytes", "GPU memory in use.", use->used, {{"gpu", gpu}});
    set("troupe_gpu_idle_seconds", "Time for which a reserved GPU has been idle.",
        std::chrono::duration<double>(idle).count(), {{"gpu", gpu}});
    std::string message = fmt::format(
        "GPU {} of node {} is reserved by {} but idle; check whether the job is computing on the CPU or "
        "waiting for data",
        gpu, name_, snapshot.holders[slot]);
    telemetry::post_alert("idle_gpu", name_ + "/" + gpu, idle > snapshot.gpu_idle ? message : "");
    out += (out.empty() ? "{\"slot\":" : ",{\"slot\":") + gpu + ",\"busy\":" + telemetry::number(use->busy) +
           ",\"used\":" + std::to_string(use->used) + ",\"total\":" + std::to_string(use->total) + "}";
  }
  return out;
}

std::string NodeUse::sample_disk(const std::string& directory) {
  std::error_code gone;
  auto disk = std::filesystem::space(directory, gone);
  if (gone) return "";
  set("troupe_node_disk_free_bytes", "Free disk space for a node's logs and spilled objects.",
      disk.available);
  bool fills = disk.available < std::min(disk.capacity / 10, std::uintmax_t{20} << 30);
  telemetry::post_alert(
      "disk", name_,
      !fills
          ? ""
          : fmt::format("the disk of node {} is almost full: {} MiB free for logs and spilled objects in {}",
                        name_, disk.available >> 20, directory));
  return fmt::format(R"("disk_free":{},"disk_total":{},)", disk.available, disk.capacity);
}

// Each node has its own board, so that a page fetches only the history that it shows.
void NodeUse::add_to_history(double cpu, double memory, double network) {
  if (sampled_at_ < history_due_) return;
  history_due_ = sampled_at_ + kHistoryInterval;
  history_.push_back(fmt::format("[{},{:.2f},{:.2f},{:.0f}]", std::time(nullptr), cpu, memory, network));
  if (history_.size() > kHistoryEntries) history_.pop_front();
  telemetry::post(telemetry::Note{"history of node " + name_, "use",
                                  fmt::format(R"({{"entries":[{}]}})", fmt::join(history_, ","))});
}

std::vector<telemetry::Use> NodeUse::sample(const NodeSnapshot& snapshot) {
  if (snapshot.name != name_) rename(snapshot);
  std::chrono::duration<double> passed = Clock::now() - sampled_at_;
  sampled_at_ = Clock::now();
  std::vector<telemetry::Use> out;
  auto before = std::exchange(seconds_, {});
  for (const auto& [process, pid] : snapshot.workers) {
    std::vector<pid_t> tree = process_tree(pid);
    double seconds = seconds_[process] = cpu_seconds_of(tree);
    std::uint64_t bytes = 0;
    for (pid_t member : tree) bytes += anonymous_bytes(member);
    out.push_back({process, std::max(seconds - before[process], 0.0) / passed.count(), bytes});
  }
  auto [busy, ticks] = machine_ticks();
  double cpu = (busy - std::exchange(busy_, busy)) / std::max(ticks - std::exchange(ticks_, ticks), 1.0);
  auto memory = machine_memory();
  set("troupe_node_cpu_ratio", "CPU utilization of a node's machine.", cpu);
  set("troupe_node_memory_used_bytes", "Memory in use on a node's machine, or in its cgroup.",
      memory.total - memory.available);
  set("troupe_node_workers", "Worker processes.", snapshot.workers.size());
  set("troupe_objects", "Objects in a node's store.", snapshot.objects);
  set("troupe_object_bytes", "Total size of the objects in a node's store.", snapshot.object_bytes,
      {{"in", "memory"}});
  set("troupe_object_bytes", "Total size of the objects in a node's store.", snapshot.spilled_bytes,
      {{"in", "disk"}});
  double bytes = network_bytes();
  double bytes_before = std::exchange(network_bytes_, bytes);
  double network = bytes_before < 0 ? 0 : std::round(std::max(bytes - bytes_before, 0.0) / passed.count());
  add_to_history(cpu, 1 - static_cast<double>(memory.available) / std::max<double>(memory.total, 1), network);
  telemetry::post(telemetry::Note{"nodes", name_,
                                  "{" + sample_disk(snapshot.directory) + "\"network\":" +
                                      telemetry::number(network) + ",\"cpu\":" + telemetry::number(cpu) +
                                      ",\"memory\":" + std::to_string(memory.total - memory.available) +
                                      ",\"memory_total\":" + std::to_string(memory.total) + ",\"gpus\":[" +
                                      sample_gpus(snapshot) + "]}"});
  return out;
}

}  // namespace troupe
