#include "actors/serve/protocol/text.h"

#include <fmt/core.h>

#include <nlohmann/json.hpp>

#include "actors/serve/protocol/bad_request.h"
#include "core/text/strings.h"

namespace troupe::serve {
namespace {

using nlohmann::ordered_json;

}  // namespace

// Copying and serializing JSON use stack space for each level of nesting.
const std::string& check_depth(const std::string& json) {
  constexpr int kDeepest = 100;
  int depth = 0;
  bool is_in_text = false;
  for (std::size_t i = 0; i < json.size(); ++i) {
    char c = json[i];
    if (c == '\\') ++i;
    if (c == '"') is_in_text = !is_in_text;
    if (is_in_text) continue;
    if (c == ']' || c == '}') --depth;
    if (c == '[' || c == '{') ++depth;
    if (depth > kDeepest)
      throw BadRequest(fmt::format("the body is nested more than {} levels deep", kDeepest));
  }
  return json;
}

std::string check_json(const std::string& request) {
  auto json = ordered_json::parse(check_depth(request), nullptr, false);
  if (!json.is_object() || !json.contains("text_input") || !json["text_input"].is_string())
    throw BadRequest("the body must be a JSON object with the string field text_input");
  if (json["parameters"].is_null()) json["parameters"] = ordered_json::object();
  return text::dump_json(json);
}

std::string join_chunks(const std::vector<std::string>& chunks) {
  std::string text;
  ordered_json fields = ordered_json::object();
  for (const std::string& chunk : chunks) {
    auto json = ordered_json::parse(chunk, nullptr, false);
    if (!json.is_object()) throw BadRequest("the model failed: a chunk must be a JSON object", 500);
    for (const auto& [name, value] : json.items()) {
      if (name != "text_output")
        fields[name].push_back(value);
      else if (value.is_string())
        text += value.get_ref<const std::string&>();
      else if (!value.is_null())
        throw BadRequest(
            fmt::format("the model failed: text_output must be a string, got {}", value.type_name()), 500);
    }
  }
  ordered_json out = {{"text_output", text}};
  for (const auto& [name, values] : fields.items()) out[name] = values.size() == 1 ? values[0] : values;
  return text::dump_json(out);
}

std::string with_model(const std::string& piece, const std::string& model, const std::string& version) {
  ordered_json out = {{"model_name", model}, {"model_version", version}};
  if (auto json = ordered_json::parse(piece, nullptr, false); json.is_object()) out.update(json);
  return text::dump_json(out);
}

}  // namespace troupe::serve
