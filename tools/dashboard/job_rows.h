// The dashboard's list of jobs: the jobs of drivers and the batch jobs together.
//
// Thread: the client's. Errors: Failure.
#pragma once

#include <map>
#include <nlohmann/json.hpp>
#include <string>

#include "core/config/head_client.h"

namespace troupe::tools {

// The query and the result are those of Rows::select. "phase" also accepts the states of batch jobs. An
// array is one row, which has the number of its "members", unless the query names an "array" or a "job". With
// many batch jobs, the head filters and pages them, and the result has a "note" if that restricts the search
// or the order.
nlohmann::json select_job_rows(HeadClient& client, std::map<std::string, std::string> query);

}  // namespace troupe::tools
