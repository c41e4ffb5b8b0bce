#include "actors/serve/openai/text_fields.h"

#include <fmt/core.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "actors/serve/openai/errors.h"
#include "actors/serve/protocol/values.h"

namespace troupe::serve {
namespace {

const nlohmann::json& value_of(const nlohmann::json& body, const char* name) {
  static const nlohmann::json absent;
  auto found = body.find(name);
  return found == body.end() ? absent : *found;
}

}  // namespace

void refuse_value(const nlohmann::json& body, const char* name, const std::string& expected) {
  throw ApiError{400, fmt::format("{} must be {}, got {:.100}", name, expected, value_of(body, name).dump()),
                 name};
}

std::optional<bool> read_boolean(const nlohmann::json& body, const char* name) {
  const nlohmann::json& value = value_of(body, name);
  if (value.is_null()) return std::nullopt;
  if (!value.is_boolean()) refuse_value(body, name, "true or false");
  return value.get<bool>();
}

std::optional<std::int64_t> read_integer(const nlohmann::json& body, const char* name, std::int64_t min) {
  const nlohmann::json& value = value_of(body, name);
  if (value.is_null()) return std::nullopt;
  if (!value.is_number_integer() || value.get<std::int64_t>() < min)
    refuse_value(body, name, fmt::format("an integer >= {}", min));
  return value.get<std::int64_t>();
}

void expect_one_of(const nlohmann::json& body, const char* name,
                   std::initializer_list<nlohmann::json> allowed) {
  const nlohmann::json& value = value_of(body, name);
  if (!value.is_null() && std::ranges::find(allowed, value) == allowed.end())
    refuse_value(body, name, allowed.begin()->dump());
}

std::vector<std::string> read_texts(const nlohmann::json& body, const char* name) {
  constexpr std::size_t kMaxTexts = 2048;  // As in OpenAI's service.
  const nlohmann::json& all = value_of(body, name);
  if (all.is_object()) refuse_value(body, name, "a string or an array of strings");
  if (all.empty() || all.size() > kMaxTexts)
    throw ApiError{400, fmt::format("{} must have 1 to {} strings, got {}", name, kMaxTexts, all.size()),
                   name};
  std::vector<std::string> texts;
  for (const nlohmann::json& item : all) {  // A string counts as a list of one.
    const nlohmann::json& text = item.is_object() && item.size() == 1 ? value_of(item, "text") : item;
    if (!text.is_string()) {
      throw ApiError{400,
                     fmt::format("{} must be a string or an array of strings{}", name,
                                 item.is_object() ? ", or of objects that have only the field text"
                                                  : ", because token ids depend on the tokenizer; with "
                                                    "LangChain, set check_embedding_ctx_length=False"),
                     name};
    }
    texts.push_back(text);
  }
  return texts;
}

nlohmann::json loader_parameters(const nlohmann::json& body, bool truncates) {
  nlohmann::json out = {{"count_tokens", true}};
  for (const char* name : {"truncation_direction", "truncation_side"})
    expect_one_of(body, name, {"right", "Right"});
  expect_one_of(body, "add_special_tokens", {true});
  // vLLM takes -1 for the model's own limit.
  std::optional<std::int64_t> length = read_integer(body, "truncate_prompt_tokens", -1);
  std::optional<std::int64_t> pair_length = read_integer(body, "max_tokens_per_doc", 1);
  if (length > 0) out["max_length"] = length.value_or(0);
  if (pair_length) out["max_pair_length"] = *pair_length;
  out["truncation"] =
      read_boolean(body, "truncation")
          .value_or(read_boolean(body, "truncate").value_or(truncates || length || pair_length));
  return out;
}

TokenUsage usage_of(const Values& outputs) {
  TokenUsage usage;
  auto counts = std::ranges::find(outputs, "token_count", &Value::name);
  if (counts == outputs.end() || datatype_of(*counts) != "INT64") return usage;
  for (std::int64_t count : counts->numbers.span<std::int64_t>())
    usage.prompt += static_cast<std::uint64_t>(std::max<std::int64_t>(count, 0));
  return usage;
}

}  // namespace troupe::serve
