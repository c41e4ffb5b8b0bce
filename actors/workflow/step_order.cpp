// Sorts the steps so that each follows those that it needs, and otherwise keeps the order of the file.
#include <fmt/core.h>

#include <algorithm>

#include "actors/support/checked.h"
#include "actors/workflow/definition.h"

namespace troupe::workflow {
namespace {

constexpr std::size_t kUnplaced = SIZE_MAX;
constexpr std::size_t kVisiting = SIZE_MAX - 1;

struct Visit {
  std::size_t step = 0, next_need = 0;
};

[[noreturn]] void reject_cycle(const Workflow& workflow, const std::vector<Visit>& path,
                               std::size_t repeated) {
  std::string cycle;
  for (auto at = std::ranges::find(path, repeated, &Visit::step); at != path.end(); ++at)
    cycle += workflow.steps[at->step].name + " needs ";
  const Step& step = workflow.steps[repeated];
  reject_step(workflow, step, fmt::format("the steps form a cycle: {}{}", cycle, step.name));
}

std::vector<std::size_t> sorted_places(const Workflow& workflow) {
  std::vector<std::size_t> places(workflow.steps.size(), kUnplaced);
  std::size_t placed = 0;
  for (std::size_t first = 0; first < places.size(); ++first) {
    if (places[first] != kUnplaced) continue;
    for (std::vector<Visit> path = {{first}}; !path.empty();) {
      Visit& visit = path.back();
      const std::vector<std::size_t>& needs = workflow.steps[visit.step].needs;
      places[visit.step] = kVisiting;
      if (visit.next_need == needs.size()) {
        places[visit.step] = placed++;
        path.pop_back();
        continue;
      }
      std::size_t needed = needs[visit.next_need++];
      if (places[needed] == kVisiting) reject_cycle(workflow, path, needed);
      if (places[needed] == kUnplaced) path.push_back({needed});
    }
  }
  return places;
}

}  // namespace

void reject_step(const Workflow& workflow, const Step& step, const std::string& message) {
  throw_invalid("{}:{}: {}", workflow.file.string(), step.line, message);
}

void sort_steps(Workflow& workflow) {
  std::vector<std::size_t> places = sorted_places(workflow);
  std::vector<Step> sorted(places.size());
  for (std::size_t index = 0; index < places.size(); ++index) {
    Step& step = sorted[places[index]] = std::move(workflow.steps[index]);
    for (std::size_t& needed : step.needs) needed = places[needed];
    for (std::size_t& earlier : step.after) earlier = places[earlier];
    std::ranges::sort(step.needs);
    step.needs.erase(std::unique(step.needs.begin(), step.needs.end()), step.needs.end());
  }
  workflow.steps = std::move(sorted);
  workflow.groups.clear();
  for (std::size_t index = 0; index < places.size(); ++index) {
    if (workflow.steps[index].group) workflow.groups.push_back(index);
  }
  for (const auto& [path, index] : workflow.producers.entries()) workflow.producers.set(path, places[index]);
}

}  // namespace troupe::workflow
