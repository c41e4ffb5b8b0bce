#include "actors/serve/openai/event_relay.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <utility>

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

EventRelay::EventRelay(std::string_view model, bool includes_usage)
    : quoted_model_(text::quote_json(model)), includes_usage_(includes_usage) {}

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

void EventRelay::end_event() {
  std::string data = std::exchange(data_, {});
  std::string other_fields = std::exchange(other_fields_, {});
  if (data.empty()) {
    if (!other_fields.empty()) output_.append(other_fields).append("\n");
    return;
  }
  if (data == "[DONE]") {
    is_done_ = true;
    has_started_ = true;
    return;
  }
  std::optional<JsonObject> event = JsonObject::parse(data);
  if (!event || event->has("error") || event->get("object") == "\"error\"") {
    error_ = event ? read_engine_error(0, data) : ApiError{502, "the engine sent an event that is not JSON"};
    is_done_ = true;
    return;
  }
  std::string_view choices = event->get("choices");
  bool has_choice = choices.find('{') != std::string_view::npos;
  if (event->has("usage")) {
    usage_ = TokenUsage::parse(event->get("usage"));
    if (!has_choice && !includes_usage_) return;  // Clients that read choices[0] would fail on it.
  }
  bool finishes = has_finish_reason(choices);
  has_finished_ |= finishes;
  has_started_ = has_started_ || finishes || !has_only_role(choices);
  if (has_started_ && has_choice && (!finishes || token_events_ == 0)) ++token_events_;
  event->set("model", quoted_model_);
  output_.append(other_fields).append("data: ").append(event->dump()).append("\n\n");
}

}  // namespace troupe::serve
