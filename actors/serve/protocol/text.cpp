#include "actors/serve/protocol/text.h"

#include <fmt/core.h>

#include <nlohmann/json.hpp>

#include "actors/serve/protocol/bad_request.h"

namespace troupe::serve {
namespace {

using nlohmann::ordered_json;

std::string dump(const ordered_json& json) {
  return json.dump(-1, ' ', false, ordered_json::error_handler_t::replace);
}

// Copying and writing it take the stack for each level.
void expect_shallow(const std::string& json) {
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
}

}  // namespace

std::string check_json(const std::string& request) {
  expect_shallow(request);
  auto json = ordered_json::parse(request, nullptr, false);
  if (!json.is_object() || !json.contains("text_input") || !json["text_input"].is_string())
    throw BadRequest("the body must be a JSON object with the string field text_input");
  return dump(json);
}

std::string text_output(const std::string& piece) {
  auto json = ordered_json::parse(piece, nullptr, false);
  return json.is_object() && json.contains("text_output") && json["text_output"].is_string()
             ? json["text_output"].get<std::string>()
             : std::string();
}

std::string with_model(const std::string& piece, const std::string& model, const std::string& version) {
  ordered_json out = {{"model_name", model}, {"model_version", version}};
  if (auto json = ordered_json::parse(piece, nullptr, false); json.is_object()) out.update(json);
  return dump(out);
}

}  // namespace troupe::serve
