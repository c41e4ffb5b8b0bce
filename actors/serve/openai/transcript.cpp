#include "actors/serve/openai/transcript.h"

#include <algorithm>
#include <functional>
#include <nlohmann/json.hpp>

#include "actors/serve/openai/errors.h"
#include "actors/serve/protocol/bad_request.h"
#include "actors/serve/protocol/text.h"
#include "core/text/strings.h"

namespace troupe::serve {
namespace {

using OnText = std::function<void(const std::string& field, const std::string& text)>;

bool is_metadata(const std::string& key, const nlohmann::json& value) {
  if (key == "logprobs") return true;  // The tokens in logprobs repeat the text.
  if (!value.is_string()) return false;
  bool is_media = text::is_one_of(key, {"url", "image_url", "file_data"}) &&
                  value.get_ref<const std::string&>().starts_with("data:");
  return is_media || key.ends_with("_id") ||
         text::is_one_of(key, {"id", "object", "type", "role", "model", "model_name", "model_version",
                               "status", "finish_reason", "stop_reason", "system_fingerprint", "service_tier",
                               "signature", "encrypted_content", "obfuscation", "embedding"});
}

// A field is named by its keys, and by the indices with which streams tell their choices and items apart.
void for_each_text(const nlohmann::json& value, std::string field, const OnText& on_text) {
  if (value.is_string()) on_text(field, value.get_ref<const std::string&>());
  if (value.is_array())
    for (const nlohmann::json& item : value) for_each_text(item, field, on_text);
  if (!value.is_object()) return;
  for (const char* name : {"index", "output_index", "content_index"})
    if (auto index = value.find(name); index != value.end() && index->is_number())
      field += "/" + index->dump();
  auto type = value.find("type");
  bool has_media = value.contains("format") || (type != value.end() && *type == "base64");
  for (const auto& [key, item] : value.items()) {
    std::string inner = std::string(field).append("/").append(key);
    if (item.is_object() && (key == "input" || key == "arguments"))  // Any key of a tool call may have text.
      on_text(inner, text::dump_json(item));
    else if (!is_metadata(key, item) && inner != "/error" &&
             !(has_media && key == "data" && item.is_string()))
      for_each_text(item, inner, on_text);
  }
}

// The result is discarded for anything that cannot be parsed.
nlohmann::json parse_shallow(const std::string& data) try {
  return nlohmann::json::parse(check_depth(data), nullptr, false);
} catch (const BadRequest&) {
  return nlohmann::json::value_t::discarded;
}

bool has_token_ids(const nlohmann::json& prompt) {
  return prompt.is_number() ||
         (prompt.is_array() && std::any_of(prompt.begin(), prompt.end(), has_token_ids));
}

std::size_t start_of_character(const std::string& text, std::size_t at) {
  constexpr int kMaxContinuations = 3;
  for (int step = 0; step < kMaxContinuations && at > 0 && (text[at] & 0xc0) == 0x80; ++step) --at;
  return at;
}

}  // namespace

void Transcript::append(const std::string& field, std::string_view text) {
  texts_[field].bytes += text;
  new_bytes_ += text.size();
}

void Transcript::add_request(const std::string& body) {
  nlohmann::json request = parse_shallow(body);
  if (!request.is_object())
    throw ApiError{400, "the body must be a JSON object, because the model has a filter"};
  for (const char* name : {"prompt", "input", "input_ids", "prompt_token_ids", "prompt_embeds"}) {
    if (has_token_ids(request[name]) ||
        (name == std::string_view("prompt_embeds") && !request[name].is_null()))
      throw ApiError{400, std::string(name) + " must be text, because the model has a filter", name};
  }
  for_each_text(request, "", [&](const std::string&, const std::string& text) {
    if (!text.empty()) append("", new_bytes_ == 0 ? text : "\n" + text);
  });
}

void Transcript::add_response(const std::string& data) {
  nlohmann::json response = parse_shallow(data);
  if (response.is_discarded()) return append("", data);
  for_each_text(response, "",
                [&](const std::string& field, const std::string& text) { append(field, text); });
}

void Transcript::add_events(std::string_view events) {
  constexpr std::string_view kData = "data: ";
  while (!events.empty()) {
    std::string_view line = events.substr(0, events.find('\n'));
    events.remove_prefix(std::min(line.size() + 1, events.size()));
    if (line.starts_with(kData) && line != "data: [DONE]")
      add_response(std::string(line.substr(kData.size())));
  }
}

std::vector<std::string> Transcript::take(std::size_t window) {
  std::vector<std::string> out;
  for (auto& [field, text] : texts_) {
    if (window == 0 && text.taken < text.bytes.size()) out.push_back(text.bytes);
    while (window > 0 && text.taken < text.bytes.size()) {
      // The last piece reaches back as far as it can, which gives the judge the most context.
      std::size_t end =
          start_of_character(text.bytes, std::min(text.taken + window * 3 / 4, text.bytes.size()));
      if (text.bytes.size() <= window) end = text.bytes.size();
      std::size_t begin = end <= window ? 0 : start_of_character(text.bytes, end - window + 3);
      out.push_back(text.bytes.substr(begin, end - begin));
      text.taken = end;
    }
    text.taken = text.bytes.size();
  }
  new_bytes_ = 0;
  return out;
}

}  // namespace troupe::serve
