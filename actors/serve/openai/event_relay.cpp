#include "actors/serve/openai/event_relay.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <utility>

#include "core/text/strings.h"
#include "troupe/text.h"

namespace troupe::serve {
namespace {

constexpr std::size_t kMaxEventBytes = std::size_t{64} << 20;

// Quotes in generated text are escaped, so the key cannot be found there.
bool has_finish_reason(std::string_view choices) {
  constexpr std::string_view kKey = "\"finish_reason\"";
  for (std::size_t at = 0; (at = choices.find(kKey, at)) != std::string_view::npos;) {
    at = choices.find_first_not_of(": \t", at + kKey.size());
    if (at != std::string_view::npos && choices[at] == '"' && !choices.substr(at).starts_with("\"\""))
      return true;
  }
  return false;
}

// Returns whether the choices only announce the role of the answer.
bool has_only_role(std::string_view choices) {
  auto is_empty = [](const nlohmann::json& value) {
    return value.is_string() ? value.get_ref<const std::string&>().empty() : value.empty();
  };
  auto all = nlohmann::json::parse(choices, nullptr, false);
  return all.is_array() && std::all_of(all.begin(), all.end(), [&](nlohmann::json& choice) {
           if (!choice.is_object() || !choice["delta"].is_object()) return false;
           choice["delta"].erase("role");
           return std::all_of(choice["delta"].begin(), choice["delta"].end(), is_empty);
         });
}

}  // namespace

EventRelay::EventRelay(std::string_view model, bool includes_usage, bool is_completion)
    : quoted_model_(text::quote_json(model)),
      includes_usage_(includes_usage),
      is_completion_(is_completion) {}

void EventRelay::feed(std::string_view bytes) {
  for (std::size_t end = 0; !is_done_ && (end = bytes.find('\n')) != std::string_view::npos;) {
    if (line_.empty())
      read_line(bytes.substr(0, end));
    else
      read_line(std::exchange(line_, {}).append(bytes.substr(0, end)));
    bytes.remove_prefix(end + 1);
  }
  if (is_done_) return;
  line_ += bytes;
  if (line_.size() + data_.size() + other_fields_.size() + output_.size() <= kMaxEventBytes) return;
  error_ = ApiError{502, "the engine sent an event of more than 64MiB"};
  is_done_ = true;
}

std::string EventRelay::take() { return has_started_ ? std::exchange(output_, {}) : std::string(); }

void EventRelay::read_line(std::string_view line) {
  constexpr std::string_view kData = "data:";
  constexpr std::string_view kError = "error:";  // Older versions of llama-server send it.
  if (line.ends_with('\r')) line.remove_suffix(1);
  if (line.empty()) return end_event();
  if (line.starts_with(kError)) {
    error_ = read_engine_error(0, line.substr(kError.size()));
    is_done_ = true;
  } else if (line.starts_with(kData)) {
    line.remove_prefix(kData.size());
    data_ += data_.empty() && line.starts_with(' ') ? line.substr(1) : line;
  } else if (has_started_ || !line.starts_with(':')) {
    other_fields_.append(line).append("\n");
  }
}

// The buffers keep their memory, because this runs for each token.
void EventRelay::end_event() {
  std::optional<JsonObject> event = JsonObject::parse(data_);
  if (data_.empty()) {
    if (!other_fields_.empty()) output_.append(other_fields_).append("\n");
  } else if (event && (event->has("error") || event->get("object") == "\"error\"" ||
                       event->get("type") == "\"error\"")) {
    error_ = read_engine_error(0, data_);
    is_done_ = true;
  } else if (event) {
    is_completion_ ? relay_choices(*event) : pass_event(*event);
  } else if (data_ == "[DONE]" || !is_completion_) {
    is_done_ = data_ == "[DONE]";
    has_started_ = true;
    has_finished_ = true;
    if (!is_completion_) append_event(data_);
  } else {
    error_ = ApiError{502, "the engine sent an event that is not JSON"};
    is_done_ = true;
  }
  data_.clear();
  other_fields_.clear();
}

void EventRelay::append_event(std::string_view data) {
  output_.append(other_fields_).append("data: ").append(data).append("\n\n");
}

void EventRelay::relay_choices(JsonObject& event) {
  std::string_view choices = event.get("choices");
  bool has_choice = choices.find('{') != std::string_view::npos;
  if (event.has("usage")) {
    usage_ = TokenUsage::parse(event.get("usage"));
    if (!has_choice && !includes_usage_) return;  // Clients that read choices[0] would fail on it.
  }
  bool finishes = has_finish_reason(choices);
  has_finished_ |= finishes;
  has_started_ = has_started_ || finishes || !has_only_role(choices);
  if (has_started_ && has_choice && (!finishes || token_events_ == 0)) ++token_events_;
  event.set("model", quoted_model_);
  append_event(event.dump());
}

// OpenAI's responses and Anthropic's messages nest the model and the usage, and have a last event.
void EventRelay::pass_event(JsonObject& event) {
  std::string_view type = event.get("type");
  has_started_ = true;
  has_last_event_ |= type.starts_with("\"response.") || type.starts_with("\"message_");
  has_finished_ =
      !has_last_event_ || text::is_one_of(type, {R"("response.completed")", R"("response.incomplete")",
                                                 R"("response.failed")", R"("message_stop")"});
  is_done_ = has_last_event_ && has_finished_;
  if (type.ends_with("delta\"")) ++token_events_;
  auto edit = [this](JsonObject& object) {
    if (object.has("model")) object.set("model", quoted_model_);
    if (std::optional<TokenUsage> usage = TokenUsage::parse(object.get("usage"))) {
      usage->prompt = std::max(usage->prompt, usage_.value_or(TokenUsage()).prompt);
      usage_ = usage;
    }
  };
  edit(event);
  const char* key = event.has("response") ? "response" : "message";
  std::string nested;
  if (std::optional<JsonObject> object = JsonObject::parse(event.get(key))) {
    edit(*object);
    event.set(key, nested = object->dump());
  }
  append_event(event.dump());
}

}  // namespace troupe::serve
