// The JSON descriptions of a server and its models for clients. Thread: any.
#pragma once

#include <string>

#include "actors/serve/gateway/target.h"

namespace troupe::serve {

std::string server_json();
std::string model_json(const Target& target);
std::string model_ready_json(const std::string& name, bool is_ready);
std::string config_json(const Target& target);
// Without a target, it has those of all models.
std::string statistics_json(const Table& table, const Target* target);
std::string index_json(const Table& table, bool only_ready);

}  // namespace troupe::serve
