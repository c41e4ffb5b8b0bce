// Reads the job table that release 0.2 kept in the journal of its actor troupe.jobs.
//
// It is pure, and any thread may call it. The head command passes it to the head, which migrates the table.
#pragma once

#include <vector>

#include "core/base/error.h"
#include "gcs/jobs/legacy_job.h"
#include "gcs/store/store.h"

namespace troupe::tools {

// `journal` has the fields of the actor's journal in the store. Fails if they are damaged or of a later
// format.
Result<std::vector<gcs::LegacyJob>> read_legacy_table(const std::vector<gcs::Entry>& journal);

}  // namespace troupe::tools
