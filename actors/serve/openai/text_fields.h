// The request fields that the embedding and reranking routes share. Pure; any thread. Errors: ApiError.
#pragma once

#include <initializer_list>
#include <nlohmann/json_fwd.hpp>
#include <optional>
#include <string>
#include <vector>

#include "actors/serve/openai/usage.h"
#include "troupe/serve.h"

namespace troupe::serve {

// In all of these, a null counts as absent.
[[noreturn]] void refuse_value(const nlohmann::json& body, const char* name, const std::string& expected);
std::optional<bool> read_boolean(const nlohmann::json& body, const char* name);
std::optional<std::int64_t> read_integer(const nlohmann::json& body, const char* name, std::int64_t min);
// For a field of which only the default is supported. The other values are its synonyms.
void expect_one_of(const nlohmann::json& body, const char* name,
                   std::initializer_list<nlohmann::json> allowed);
// Takes a string, or an array of 1 to 2,048 strings or of objects that have only the field `text`.
std::vector<std::string> read_texts(const nlohmann::json& body, const char* name);

// Returns the parameters for Troupe's own loaders: truncation under any of its names, and the token counts.
// They reject a text that exceeds the context unless the request or `truncates` says otherwise.
nlohmann::json loader_parameters(const nlohmann::json& body, bool truncates);

// Returns the sum of the optional output `token_count`.
TokenUsage usage_of(const Values& outputs);

}  // namespace troupe::serve
