#include "actors/serve/openai/request.h"

#include <fmt/core.h>
#include <simdjson.h>

#include <algorithm>
#include <cctype>
#include <vector>

#include "actors/serve/openai/errors.h"

namespace troupe::serve {
namespace {

using JsonValue = simdjson::dom::element;

// Parsing takes a thread that also serves other clients.
constexpr std::size_t kMaxApiBodyBytes = std::size_t{64} << 20;
constexpr std::size_t kMaxApiDepth = 100;

struct ApiPath {
  const char* path;
  ApiRoute route;
};
constexpr ApiPath kApiPaths[] = {{"/v1/chat/completions", ApiRoute::chat},
                                 {"/v1/completions", ApiRoute::completion},
                                 {"/v1/embeddings", ApiRoute::embedding},
                                 {"/embed", ApiRoute::tei_embedding},
                                 {"/v1/embed", ApiRoute::cohere_v1_embedding},
                                 {"/v2/embed", ApiRoute::cohere_v2_embedding},
                                 {"/v1/rerank", ApiRoute::rerank},
                                 {"/v2/rerank", ApiRoute::rerank},
                                 {"/rerank", ApiRoute::rerank},
                                 {"/v1/score", ApiRoute::score},
                                 {"/score", ApiRoute::score},
                                 {"/tokenize", ApiRoute::other},
                                 {"/detokenize", ApiRoute::other},
                                 {"/apply-template", ApiRoute::other},
                                 {"/completion", ApiRoute::other},
                                 {"/infill", ApiRoute::other},
                                 {"/classify", ApiRoute::other},
                                 {"/pooling", ApiRoute::other}};

// A null counts as absent.
std::optional<JsonValue> field_of(const JsonValue& object, std::string_view name) {
  JsonValue value;
  if (object.at_key(name).get(value) != simdjson::SUCCESS || value.is_null()) return std::nullopt;
  return value;
}

[[noreturn]] void refuse_field(const std::string& name, const char* expected,
                               const std::optional<JsonValue>& value) {
  constexpr std::size_t kMaxQuoted = 100;
  if (!value) throw ApiError{400, fmt::format("{} is missing; it must be {}", name, expected), name};
  throw ApiError{
      400,
      fmt::format("{} must be {}, got {}", name, expected, simdjson::minify(*value).substr(0, kMaxQuoted)),
      name};
}

// Parsers disagree on which of two fields with one name counts.
void check_unique_fields(const JsonValue& object) {
  std::vector<std::string_view> names;
  simdjson::dom::object fields = object.get_object().value_unsafe();
  for (simdjson::dom::key_value_pair field : fields) names.push_back(field.key);
  std::ranges::sort(names);
  if (auto twice = std::ranges::adjacent_find(names); twice != names.end())
    throw ApiError{400, fmt::format("the field {:.100} occurs twice", *twice)};
}

bool read_flag(const JsonValue& object, const char* name) {
  std::optional<JsonValue> value = field_of(object, name);
  if (value && !value->is_bool()) refuse_field(name, "true or false", value);
  return value && value->get_bool().value_unsafe();
}

void add_to_prompt(PromptPrefixes& prefixes, const std::optional<JsonValue>& value) {
  if (value && value->is_string())
    prefixes.add_text(value->get_string().value_unsafe());
  else if (value)
    prefixes.add_text(simdjson::minify(*value));
}

// Some engines respond with status 500 to these mistakes, which could cause an automatic rollback.
void read_messages(const JsonValue& body, PromptPrefixes& prefixes) {
  std::optional<JsonValue> field = field_of(body, "messages");
  simdjson::dom::array messages;
  if (!field || field->get(messages) != simdjson::SUCCESS || messages.size() == 0)
    refuse_field("messages", "an array with at least one message", field);
  add_to_prompt(prefixes, field_of(body, "tools"));  // Chat templates put them first.
  std::size_t index = 0;
  for (JsonValue message : messages) {
    if (!message.is_object()) refuse_field(fmt::format("messages[{}]", index), "an object", message);
    check_unique_fields(message);
    std::optional<JsonValue> role = field_of(message, "role");
    if (!role || !role->is_string()) refuse_field(fmt::format("messages[{}].role", index), "a string", role);
    std::optional<JsonValue> content = field_of(message, "content");
    if (content && !content->is_string() && !content->is_array())
      refuse_field(fmt::format("messages[{}].content", index), "a string or an array of parts", content);
    prefixes.add_label(role->get_string().value_unsafe());
    add_to_prompt(prefixes, content);
    ++index;
  }
}

JsonValue read_text_or_array(const JsonValue& body, const char* name) {
  std::optional<JsonValue> value = field_of(body, name);
  if (!value || (!value->is_string() && !value->is_array()))
    refuse_field(name, "a string or an array", value);
  return *value;
}

}  // namespace

const char* path_of(ApiRoute route) {
  return route == ApiRoute::other ? "" : std::ranges::find(kApiPaths, route, &ApiPath::route)->path;
}

bool is_plain_path(std::string_view path) {
  auto is_plain = [](char c) {
    return std::isalnum(static_cast<unsigned char>(c)) != 0 || c == '/' || c == '_' || c == '-';
  };
  return path.starts_with('/') && path.find("//") == path.npos && std::ranges::all_of(path, is_plain);
}

std::optional<ApiRoute> api_route_of(std::string_view path) {
  for (const ApiPath& known : kApiPaths)
    if (path == known.path) return known.route;
  // vLLM loads and unloads adapters under /v1.
  bool is_for_clients =
      path.starts_with("/v1/") && !path.starts_with("/v1/models") && path.find("lora") == path.npos;
  return is_for_clients && is_plain_path(path) ? std::optional(ApiRoute::other) : std::nullopt;
}

bool is_openai_path(std::string_view path) {
  return api_route_of(path) || path == "/v1/models" || path.starts_with("/v1/models/");
}

std::string_view form_field(std::string_view body, std::string_view name) {
  std::size_t at = body.find(fmt::format("; name=\"{}\"\r\n", name));
  at = at == body.npos ? at : body.find("\r\n\r\n", at);
  std::string_view rest = at == body.npos ? "" : body.substr(at + 4);
  return rest.substr(0, rest.find("\r\n"));
}

ApiRequest read_form_request(std::string_view body) {
  return {ApiRoute::other,
          std::string(form_field(body, "model")),
          form_field(body, "stream") == "true",
          false,
          {}};
}

ApiRequest read_api_request(ApiRoute route, const std::string& body) {
  if (body.size() > kMaxApiBodyBytes)
    throw ApiError{413, fmt::format("the body must be at most 64MiB, got {} bytes", body.size())};
  simdjson::dom::parser parser;
  JsonValue top;
  simdjson::error_code error = parser.allocate(body.size(), kMaxApiDepth);
  if (error == simdjson::SUCCESS) error = parser.parse(body.data(), body.size(), false).get(top);
  if (error != simdjson::SUCCESS)
    throw ApiError{400, fmt::format("the body is not valid JSON: {}", simdjson::error_message(error))};
  if (!top.is_object()) throw ApiError{400, "the body must be a JSON object"};
  check_unique_fields(top);
  std::optional<JsonValue> model = field_of(top, "model");
  ApiRequest out;
  out.route = route;
  bool needs_model = out.is_completion() || route == ApiRoute::embedding;
  if (model ? !model->is_string() : needs_model)
    refuse_field("model", "the name of a model in /v1/models", model);
  if (model) out.model = model->get_string().value_unsafe();
  if (route == ApiRoute::other) {
    out.is_stream = read_flag(top, "stream");
    out.prefixes.add_label(out.model);
    for (const char* name : {"tools", "instructions", "system", "messages", "input", "prompt"})
      add_to_prompt(out.prefixes, field_of(top, name));
  }
  if (!needs_model) return out;
  if (route == ApiRoute::embedding) {
    read_text_or_array(top, "input");
    return out;
  }
  out.is_stream = read_flag(top, "stream");
  if (std::optional<JsonValue> options = field_of(top, "stream_options")) {
    if (!options->is_object()) refuse_field("stream_options", "an object", options);
    out.includes_usage = read_flag(*options, "include_usage");
  }
  out.prefixes.add_label(out.model);  // An adapter does not share the cache of its base model.
  if (route == ApiRoute::chat)
    read_messages(top, out.prefixes);
  else
    add_to_prompt(out.prefixes, read_text_or_array(top, "prompt"));
  return out;
}

}  // namespace troupe::serve
