// Completes a parsed workflow with the dependencies that only the file system reveals, and selects the steps
// that its request needs.
//
// Any thread. Errors: InvalidArgument.
#pragma once

#include "actors/workflow/definition.h"

namespace troupe::workflow {

Workflow load_workflow(const std::string& text, const std::string& file, const Request& request,
                       const ItemLists& items = {});

// Returns whether the step is `other`, or needs it directly or through further steps.
bool depends_on(const Workflow& workflow, std::size_t step, std::size_t other);
// Returns whether the step that the name is given for may still come into existence.
bool awaits_member(const Workflow& workflow, const std::string& name);

}  // namespace troupe::workflow
