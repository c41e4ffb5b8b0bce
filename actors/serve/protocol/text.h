// The JSON requests and chunks of models that generate text. Thread: any.
#pragma once

#include <string>
#include <vector>

namespace troupe::serve {

// Returns the request as a single line, which always has `parameters`. Throws BadRequest unless it is a JSON
// object with text_input.
std::string check_json(const std::string& request);
// Returns the JSON, or throws BadRequest if it is nested too deeply to be processed.
const std::string& check_depth(const std::string& json);
// Joins chunks into one: their texts are concatenated, and any other field that occurs in several chunks
// becomes a list.
std::string join_chunks(const std::vector<std::string>& chunks);
// Returns {"model_name", "model_version", …the fields of the chunk}.
std::string with_model(const std::string& piece, const std::string& model, const std::string& version);

}  // namespace troupe::serve
