#include "actors/serve/openai/errors.h"

#include <fmt/core.h>

#include <nlohmann/json.hpp>

#include <algorithm>
#include "actors/serve/openai/json_object.h"
#include "troupe/text.h"

namespace troupe::serve {
namespace {

constexpr std::size_t kMaxEngineMessage = 4000;

const char* error_type_of(int status) {
  if (status == 429) return "rate_limit_error";
  return status < 500 ? "invalid_request_error" : "server_error";
}

std::string string_or_null(const std::string& text) { return text.empty() ? "null" : text::quote_json(text); }

// Returns an empty string for any other JSON value.
std::string decode_string(std::string_view json) {
  if (!json.starts_with('"')) return "";
  auto value = nlohmann::json::parse(json, nullptr, false);
  return value.is_string() ? value.get<std::string>() : std::string(json);
}

// Status 501 means that the model cannot do what the client has asked for. llama-server also reports some
// invalid requests with status 500, which would be retried and could cause an automatic rollback.
bool is_client_mistake(const ApiError& error) {
  constexpr std::string_view kSigns[] = {
      "input is not supported",  "Failed to parse tools",         "Failed to parse messages",
      "Failed to parse grammar", "JSON schema conversion failed", "Jinja Exception",
      "[json.exception.",        "too large to process"};
  auto is_present = [&](std::string_view sign) { return error.message.find(sign) != std::string::npos; };
  return error.status == 501 || (error.status == 500 && std::ranges::any_of(kSigns, is_present));
}

}  // namespace

std::string ApiError::to_json() const {
  return fmt::format(R"({{"error":{{"message":{},"type":{},"param":{},"code":{}}}}})",
                     text::quote_json(message), text::quote_json(type.empty() ? error_type_of(status) : type),
                     string_or_null(param), string_or_null(code));
}

// llama-server and vLLM nest an object under "error", SGLang has its fields at the top, and FastAPI uses
// "detail".
// The clients of responses and messages look at the event's name or its type.
std::string ApiError::to_event(bool is_completion) const {
  return is_completion ? "data: " + to_json() + "\n\n"
                       : "event: error\ndata: {\"type\":\"error\"," + to_json().substr(1) + "\n\n";
}

ApiError read_engine_error(int status, std::string_view body) {
  JsonObject top = JsonObject::parse(body).value_or(JsonObject());
  JsonObject fields = JsonObject::parse(top.get("error")).value_or(top);
  std::string_view message = body;
  for (const char* name : {"detail", "error", "message"})
    if (fields.has(name)) message = fields.get(name);
  ApiError out{status, message.starts_with('"') ? decode_string(message) : std::string(message),
               decode_string(fields.get("param")), decode_string(fields.get("code")),
               decode_string(fields.get("type"))};
  if (out.message.size() > kMaxEngineMessage) out.message.resize(kMaxEngineMessage);
  if (out.message.empty()) out.message = fmt::format("the engine responded with status {}", status);
  if (status == 0)
    out.status = static_cast<int>(std::min<std::uint64_t>(fields.get_count("code").value_or(500), 600));
  if (is_client_mistake(out)) out = {400, out.message, out.param};
  if (out.status < 400 || out.status > 599) out.status = 502;
  if (out.type == "exceed_context_size_error" && out.code.empty()) out.code = "context_length_exceeded";
  return out;
}

}  // namespace troupe::serve
