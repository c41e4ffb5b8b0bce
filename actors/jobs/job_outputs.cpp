#include "actors/jobs/job_outputs.h"

#include <algorithm>

namespace troupe::jobs {
namespace {

std::size_t bytes_of(const JobOutput& output) {
  std::size_t all = 0;
  for (const auto& [process, text] : output) all += text.size();
  return all;
}

// How many bytes have gone.
std::size_t cut_down(JobOutput& output, std::size_t most) {
  std::size_t before = bytes_of(output);
  for (auto at = output.rbegin(); at != output.rend(); ++at) {
    std::size_t size = at->second.size();
    keep_last(at->second, most);
    most -= std::min(most, size);
  }
  std::erase_if(output, [](const auto& one) { return one.second.empty(); });
  return before - bytes_of(output);
}

}  // namespace

void keep_last(std::string& text, std::size_t most) {
  if (text.size() <= most) return;
  std::size_t from = text.size() - most, line = text.find('\n', from - 1);
  text = text.substr(line < text.size() - 1 ? line + 1 : from);
}

void JobOutputs::add(std::uint64_t job, std::uint64_t process, std::uint64_t end, const std::string& text) {
  Kept& kept = jobs_[job];
  std::uint64_t known = process == kept.process ? kept.end : 0;
  if (process < kept.process || end <= known) return;
  if (end - known > text.size())
    kept.output = {{process, text}};  // what is kept has no gaps
  else
    kept.output[process].append(text, text.size() - (end - known));
  kept.process = process;
  kept.end = end;
  cut_down(kept.output, kEach);

  std::size_t all = 0;
  for (const auto& [number, one] : jobs_) all += bytes_of(one.output);
  for (std::size_t most : {kLeast, std::size_t{0}}) {
    for (auto at = jobs_.begin(); at != jobs_.end() && all > kAll; ++at)
      all -= cut_down(at->second.output, most);
  }
}

JobOutput JobOutputs::of(std::uint64_t job) const {
  auto at = jobs_.find(job);
  return at == jobs_.end() ? JobOutput() : at->second.output;
}

}  // namespace troupe::jobs
