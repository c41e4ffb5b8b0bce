// Completes a parsed workflow with the dependencies that only the file system reveals, and selects the steps
// that its request needs.
//
// Any thread. Errors: InvalidArgument.
#pragma once

#include <functional>

#include "actors/workflow/definition.h"

namespace troupe::workflow {

Workflow load_workflow(const std::string& text, const std::string& file, const Request& request,
                       const ItemLists& items = {});

// Adds the dependencies that jobs have revealed, and may renumber the steps. `paths_of` returns the outputs
// that a step has used, each with a value that is empty unless the step has listed it.
void add_observed_needs(Workflow& workflow, const std::function<Values(const Step&)>& paths_of);
// Returns the steps and groups that produce the absolute path, or also something inside it.
std::vector<std::size_t> producers_of(const Workflow& workflow, const std::string& path,
                                      bool includes_inside);

// Returns whether the step is `other`, or needs it directly or through further steps.
bool depends_on(const Workflow& workflow, std::size_t step, std::size_t other);
// Returns whether the step that the name is given for may still come into existence.
bool awaits_member(const Workflow& workflow, const std::string& name);

}  // namespace troupe::workflow
