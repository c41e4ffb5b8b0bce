// Reads a trace of jobs: a table with a header line and a row for each job.
//
// Pure and thread-safe. Errors have the kind invalid_argument, and name the file, line and column.
#pragma once

#include <string>
#include <vector>

#include "gcs/queue/demand.h"

namespace troupe::gcs {

struct TraceJob {
  std::string name;           // job_id
  double gpus = 0;            // num_gpu
  double cpus = 0;            // num_cpu; this and the following columns are optional
  Time submitted = 0;         // submit_time, which is in seconds in the file
  Time duration = 0;          // duration
  Time estimate = 0;          // estimate; the default is the duration
  std::string queue;          // queue
  std::int32_t priority = 0;  // priority
};

// `text` is UTF-8. Commas separate the cells, or tabs if the name of `file` ends with .tsv. The result is
// sorted by submission time, and then by ID.
Result<std::vector<TraceJob>> read_trace(const std::string& text, const std::string& file);

}  // namespace troupe::gcs
