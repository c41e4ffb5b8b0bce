// Slurm's notations for the nodes of a job, such as "n[01-03],m", and for a number on each, such as
// "4(x3),2". Pure and thread-safe. Errors have the kind invalid_argument and quote the input.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/error.h"

namespace troupe::slurm {

// These two keep the order of the names.
Result<std::vector<std::string>> expand_hostlist(std::string_view list);
std::string compress_hostlist(const std::vector<std::string>& names);

Result<std::vector<std::uint32_t>> expand_counts(std::string_view list);
std::string compress_counts(const std::vector<std::uint32_t>& counts);

}  // namespace troupe::slurm
