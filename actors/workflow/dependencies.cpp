#include "actors/workflow/dependencies.h"

#include <algorithm>

#include "actors/support/checked.h"
#include "actors/support/settings/section.h"
#include "actors/workflow/names.h"

namespace troupe::workflow {
namespace {

class DependencyFinder {
 public:
  explicit DependencyFinder(Workflow& workflow)
      : workflow_(workflow), finder_(inherited_variables()), files_(finder_.files()) {}

  void run() {
    for (std::size_t index = 0; index < workflow_.steps.size(); ++index) add_output_locations(index);
    for (std::size_t index = 0; index < workflow_.steps.size(); ++index) add_link_targets(index);
    // What is declared comes first, because a dependency that would close a cycle is dropped.
    for (std::size_t index = 0; index < workflow_.steps.size(); ++index) link_declared(index);
    for (std::size_t index = 0; index < workflow_.steps.size(); ++index) link_named(index);
    sort_steps(workflow_);
  }

 private:
  bool overlaps_input(const Step& step, const std::string& path) {
    return std::ranges::any_of(step.inputs, [&](const std::string& input) {
      return overlap(path, files_.aliases_of(workflow_.path_of(input)).back());
    });
  }

  // The directory of an output may be reached through links.
  void add_output_locations(std::size_t index) {
    const Step& step = workflow_.steps[index];
    for (const std::string& output : step.outputs) {
      std::string path = workflow_.path_of(output);
      std::string real = join_path(files_.aliases_of(parent_of(path)).back(), name_in(path));
      for (const auto* other : workflow_.producers.overlapping(real)) {
        if (other->second != index)
          reject_step(
              workflow_, step,
              fmt::format("through a link, the output {} of the step {} overlaps an output of the step {}",
                          output, step.name, workflow_.steps[other->second].name));
      }
      if (overlaps_input(step, real))
        reject_step(workflow_, step,
                    fmt::format("through a link, the output {} of the step {} overlaps one of its inputs",
                                output, step.name));
      workflow_.producers.set(real, index);
    }
  }

  // An output may itself be a link, to the place where the step writes or to something that it has read.
  void add_link_targets(std::size_t index) {
    const Step& step = workflow_.steps[index];
    for (const std::string& output : step.outputs) {
      std::string target = files_.aliases_of(workflow_.path_of(output)).back();
      if (workflow_.producers.overlapping(target).empty() && !overlaps_input(step, target))
        workflow_.producers.set(target, index);
    }
  }

  void add_need(std::size_t index, std::size_t needed) {
    Step& step = workflow_.steps[index];
    if (group_of(step.name) != group_of(workflow_.steps[needed].name) &&
        !depends_on(workflow_, needed, index))
      step.needs.push_back(needed);
  }

  // A group stands for members that are still unknown, and for the directory that the members write to.
  void link_groups(std::size_t index, const std::string& path, bool reads_below) {
    for (std::size_t other : workflow_.groups) {
      const Step& step = workflow_.steps[other];
      if (!step.group) continue;
      auto is_read = [&](const std::string& output) {
        if (reads_below && is_within(fixed_directory_of(output), path)) return true;
        return step.awaits_items() && (reads_below ? may_overlap(output, path) : covers(output, path));
      };
      if (std::ranges::any_of(step.group->outputs, is_read)) add_need(index, other);
    }
  }

  void link_pattern(std::size_t index, const std::string& written) {
    std::string directory = fixed_directory_of(written);
    for (const std::string& alias : files_.aliases_of(directory)) {
      std::string pattern = join_path(alias, "./" + written.substr(directory.size()));
      for (const auto* output : workflow_.producers.overlapping(alias)) {
        if (may_overlap(pattern, output->first)) add_need(index, output->second);
      }
      link_groups(index, pattern, true);
    }
  }

  void link_declared(std::size_t index) {
    const Step& step = workflow_.steps[index];
    std::set<std::size_t> known(step.needs.begin(), step.needs.end());
    for (const std::string& input : step.inputs) {
      for (const std::string& path : files_.reachable_from(workflow_.path_of(input))) {
        for (const auto* output : workflow_.producers.overlapping(path)) {
          if (known.insert(output->second).second) add_need(index, output->second);
        }
        link_groups(index, path, true);
      }
    }
    for (const std::string& pattern : step.patterns) link_pattern(index, pattern);
  }

  void link_named(std::size_t index) {
    Step& step = workflow_.steps[index];
    std::set<std::size_t> known(step.needs.begin(), step.needs.end());
    Names names = finder_.find(workflow_, step);
    for (const auto& [named, use] : names.paths) {
      if (use.is_written || workflow_.untracked.has_path(named)) continue;
      for (const std::string& path : files_.aliases_of(named)) {
        const auto* output = workflow_.producers.containing(path);
        if (output != nullptr && known.insert(output->second).second) add_need(index, output->second);
        if (output == nullptr && use.is_direct) link_groups(index, path, false);
      }
    }
    for (const std::string& pattern : names.patterns) {
      if (workflow_.untracked.has_path(pattern)) continue;
      link_pattern(index, pattern);
      step.patterns.push_back(pattern);
    }
  }

  Workflow& workflow_;
  NameFinder finder_;
  FileView& files_;
};

void select_steps(Workflow& workflow) {
  const std::vector<std::string>& targets = workflow.request.targets;
  if (targets.empty()) return;
  for (Step& step : workflow.steps) {
    auto is_member = [&](const std::string& target) { return group_of(target) == step.name; };
    step.is_selected =
        is_listed(targets, step) || (step.awaits_items() && std::ranges::any_of(targets, is_member));
  }
  for (auto step = workflow.steps.rbegin(); step != workflow.steps.rend(); ++step) {
    for (std::size_t needed : step->needs) workflow.steps[needed].is_selected |= step->is_selected;
  }
}

void check_requested_steps(const Workflow& workflow) {
  const Request& request = workflow.request;
  for (const auto& [option, names] :
       {std::pair("STEP", &request.targets), std::pair("--force", &request.force),
        std::pair("--adopt", &request.adopt)}) {
    for (const std::string& name : *names) {
      auto is_named = [&](const Step& step) { return is_listed({name}, step); };
      if (std::ranges::any_of(workflow.steps, is_named) || awaits_member(workflow, name)) continue;
      std::vector<std::string> known;
      known.reserve(workflow.steps.size());
      for (const Step& step : workflow.steps) known.push_back(step.name);
      throw_invalid("{}: expected a step of {}, got \"{}\"{}", option, name_in(workflow.file), name,
                    settings::suggestion(name, known));
    }
  }
}

}  // namespace

Workflow load_workflow(const std::string& text, const std::string& file, const Request& request,
                       const ItemLists& items) {
  Workflow workflow = parse_workflow(text, file, request, items);
  DependencyFinder(workflow).run();
  select_steps(workflow);
  check_requested_steps(workflow);
  return workflow;
}

void add_observed_needs(Workflow& workflow, const std::function<Values(const Step&)>& paths_of) {
  for (std::size_t index = 0; index < workflow.steps.size(); ++index) {
    Step& step = workflow.steps[index];
    for (const auto& [name, listed] : paths_of(step)) {
      std::string path = workflow.path_of(name);
      if (workflow.untracked.has_path(path)) continue;
      if (!listed.empty() && std::ranges::count(step.patterns, path + "/*") == 0)
        step.patterns.push_back(path + "/*");
      for (std::size_t producer : producers_of(workflow, path, !listed.empty())) {
        const std::string& other = workflow.steps[producer].name;
        if (group_of(other) == group_of(step.name) || depends_on(workflow, index, producer) ||
            depends_on(workflow, producer, index))
          continue;
        step.needs.push_back(producer);
        step.observed_needs.insert(other);
      }
    }
  }
  sort_steps(workflow);
  select_steps(workflow);
}

std::vector<std::size_t> producers_of(const Workflow& workflow, const std::string& path,
                                      bool includes_inside) {
  std::vector<std::size_t> producers;
  if (const auto* output = workflow.producers.containing(path)) return {output->second};
  if (includes_inside) {
    for (const auto* output : workflow.producers.inside(path)) producers.push_back(output->second);
  }
  for (std::size_t index : workflow.groups) {
    const Step& step = workflow.steps[index];
    auto may_produce = [&](const std::string& pattern) {
      return (includes_inside && is_within(fixed_directory_of(pattern), path)) ||
             (step.awaits_items() && covers(pattern, path));
    };
    if (step.group && std::ranges::any_of(step.group->outputs, may_produce)) producers.push_back(index);
  }
  return producers;
}

bool depends_on(const Workflow& workflow, std::size_t step, std::size_t other) {
  std::vector<bool> is_reached(workflow.steps.size());
  for (std::vector<std::size_t> waiting = {step}; !waiting.empty();) {
    std::size_t next = waiting.back();
    waiting.pop_back();
    if (next == other) return true;
    for (std::size_t needed : workflow.steps[next].needs) {
      if (!is_reached[needed]) waiting.push_back(needed);
      is_reached[needed] = true;
    }
  }
  return false;
}

bool awaits_member(const Workflow& workflow, const std::string& name) {
  std::string group = group_of(name);
  return group != name && std::ranges::any_of(workflow.steps, [&](const Step& step) {
           return step.awaits_items() && step.name == group;
         });
}

}  // namespace troupe::workflow
