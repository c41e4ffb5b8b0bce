// Requests and pieces of models that write text, as JSON. Any thread.
#pragma once

#include <string>
#include <vector>

namespace troupe::serve {

// Throws BadRequest where it is no JSON object with text_input; gives it back without what a line may not
// have.
std::string check_json(const std::string& request);
// Returns the JSON, or throws BadRequest if it is nested too deeply to be processed.
const std::string& check_depth(const std::string& json);
// Joins chunks into one: their texts are concatenated, and any other field that occurs in several chunks
// becomes a list.
std::string join_chunks(const std::vector<std::string>& chunks);
// {"model_name", "model_version", …the piece}
std::string with_model(const std::string& piece, const std::string& model, const std::string& version);

}  // namespace troupe::serve
