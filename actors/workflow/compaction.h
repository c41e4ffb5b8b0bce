// Decides which records of a workflow's journal can be dropped. Both functions are pure.
#pragma once

#include <string>
#include <vector>

#include "actors/workflow/journal.h"

namespace troupe::workflow {

// `records` is the number of records that have made up the history.
bool is_due_for_compaction(const History& history, std::size_t records, std::size_t keep_versions);

// Returns, in their order, the records that give the same steps and the same owners of paths. Of the earlier
// results and versions of each output, they have the latest `keep_versions` + 10, and they have the reports
// of the latest 10 runs. In the rare case that those would change which steps are stale, it returns all.
std::vector<std::string> essential_records(std::vector<std::string> records, std::size_t keep_versions);

}  // namespace troupe::workflow
