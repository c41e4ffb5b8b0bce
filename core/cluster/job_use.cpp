#include "core/cluster/job_use.h"

#include <algorithm>
#include <utility>

namespace troupe {
namespace {

constexpr std::int64_t kUseSaveInterval = 60'000;

void merge_sample(UseSample& into, const UseSample& next) {
  float weight = static_cast<float>(next.readings) / static_cast<float>(into.readings + next.readings);
  into.cpus += (next.cpus - into.cpus) * weight;
  into.memory_mib = std::max(into.memory_mib, next.memory_mib);
  if (next.gpu_busy >= 0)
    into.gpu_busy =
        into.gpu_busy < 0 ? next.gpu_busy : into.gpu_busy + (next.gpu_busy - into.gpu_busy) * weight;
  into.readings += next.readings;
}

UseSample sample_of(const AttemptUse& use, std::int64_t elapsed) {
  UseSample sample{.seconds = static_cast<std::uint32_t>(elapsed / 1000),
                   .memory_mib = static_cast<std::uint32_t>(use.memory() >> 20)};
  double busy = 0;
  int measured = 0;
  for (const TaskUse& task : use.tasks) {
    sample.cpus += static_cast<float>(task.cpus);
    if (task.gpu_busy < 0) continue;
    busy += task.gpu_busy;
    ++measured;
  }
  if (measured > 0) sample.gpu_busy = static_cast<float>(busy / measured);
  return sample;
}

void add_sample(AttemptUse& use, const UseSample& sample) {
  std::vector<UseSample>& samples = use.samples;
  if (!samples.empty() && sample.seconds / use.sample_seconds <= samples.back().seconds / use.sample_seconds)
    return merge_sample(samples.back(), sample);
  samples.push_back(sample);
  if (samples.size() <= AttemptUse::kMaxSamples) return;
  use.sample_seconds *= 2;
  for (const UseSample& old : std::exchange(samples, {})) add_sample(use, old);
}

}  // namespace

bool AttemptUse::add(std::uint32_t rank, const TaskUse& use, bool has_ended) {
  if (use.is_measured() && rank >= tasks.size()) tasks.resize(rank + 1);
  if (rank >= tasks.size()) return false;
  TaskUse& task = tasks[rank];
  std::int64_t before = task.elapsed;
  if (use.elapsed > before) {
    task = use;
    if (use.gpu_busy >= 0) {
      // One reading says little about a long time without a head.
      std::int64_t time = std::min(use.elapsed - before, kUseSaveInterval);
      gpu_busy_time += use.gpu_busy * static_cast<double>(time);
      gpu_measured_time += time;
      peak_gpu_memory = std::max(peak_gpu_memory, use.gpu_memory);
    }
    // One task sets the pace, because a sample takes time for each of them.
    auto pacer = std::ranges::find_if(tasks, [](const TaskUse& one) { return one.memory > 0; });
    if (!has_ended && pacer - tasks.begin() >= rank) add_sample(*this, sample_of(*this, use.elapsed));
  }
  if (has_ended) task = {.elapsed = task.elapsed, .cpu_time = task.cpu_time, .peak_memory = task.peak_memory};
  return rank == 0 && task.elapsed / kUseSaveInterval != before / kUseSaveInterval;
}

std::int64_t AttemptUse::cpu_time() const {
  std::int64_t total = 0;
  for (const TaskUse& task : tasks) total += task.cpu_time;
  return total;
}

std::int64_t AttemptUse::task_time() const {
  std::int64_t total = 0;
  for (const TaskUse& task : tasks) total += task.elapsed;
  return total;
}

std::uint64_t AttemptUse::memory() const {
  return tasks.empty() ? 0 : std::ranges::max(tasks, {}, &TaskUse::memory).memory;
}

std::uint64_t AttemptUse::peak_memory() const {
  return tasks.empty() ? 0 : std::ranges::max(tasks, {}, &TaskUse::peak_memory).peak_memory;
}

TaskUse read_task_use(wire::TaskUse::Reader from) {
  return {from.getElapsedMs(),  from.getCpuMs(),   from.getCpus(),     from.getMemory(),
          from.getPeakMemory(), from.getGpuBusy(), from.getGpuMemory()};
}

void write_task_use(wire::TaskUse::Builder to, const TaskUse& from) {
  to.setElapsedMs(from.elapsed);
  to.setCpuMs(from.cpu_time);
  to.setCpus(static_cast<float>(from.cpus));
  to.setMemory(from.memory);
  to.setPeakMemory(from.peak_memory);
  to.setGpuBusy(static_cast<float>(from.gpu_busy));
  to.setGpuMemory(from.gpu_memory);
}

AttemptUse read_attempt_use(wire::AttemptUse::Reader from) {
  AttemptUse use{.gpu_busy_time = from.getGpuBusyMs(),
                 .gpu_measured_time = from.getGpuMeasuredMs(),
                 .peak_gpu_memory = from.getPeakGpuMemory(),
                 .sample_seconds = std::max(from.getSampleSeconds(), 1U)};
  for (auto task : from.getTasks()) use.tasks.push_back(read_task_use(task));
  for (auto sample : from.getSamples())
    use.samples.push_back({sample.getSeconds(), sample.getCpus(), sample.getMemoryMib(), sample.getGpuBusy(),
                           sample.getReadings()});
  return use;
}

void write_attempt_use(wire::AttemptUse::Builder to, const AttemptUse& from) {
  auto tasks = to.initTasks(from.tasks.size());
  for (unsigned i = 0; i < tasks.size(); ++i) write_task_use(tasks[i], from.tasks[i]);
  to.setGpuBusyMs(from.gpu_busy_time);
  to.setGpuMeasuredMs(from.gpu_measured_time);
  to.setPeakGpuMemory(from.peak_gpu_memory);
  to.setSampleSeconds(from.sample_seconds);
  auto samples = to.initSamples(from.samples.size());
  for (unsigned i = 0; i < samples.size(); ++i) {
    const UseSample& sample = from.samples[i];
    samples[i].setSeconds(sample.seconds);
    samples[i].setCpus(sample.cpus);
    samples[i].setMemoryMib(sample.memory_mib);
    samples[i].setGpuBusy(sample.gpu_busy);
    samples[i].setReadings(sample.readings);
  }
}

}  // namespace troupe
