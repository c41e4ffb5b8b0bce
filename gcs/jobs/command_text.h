// Commands as listings show them. These functions are pure and thread-safe.
#pragma once

#include <string>
#include <vector>

namespace troupe::gcs {

// Replaces the values of the variables that `--env NAME=VALUE` and `env NAME=VALUE` set.
std::vector<std::string> hide_values(std::vector<std::string> command);
// Joins the words, with their values hidden.
std::string command_text(const std::vector<std::string>& command);

}  // namespace troupe::gcs
