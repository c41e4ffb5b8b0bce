#include "actors/serve/openai/completion.h"

#include <fmt/core.h>

#include <algorithm>
#include <nlohmann/json.hpp>
#include <sstream>
#include <vector>

#include "actors/serve/openai/errors.h"
#include "core/text/strings.h"

namespace troupe::serve {
namespace {

// Unlike ordered_json, it finds a key in logarithmic time, so a request with many fields is parsed quickly.
using Json = nlohmann::json;

constexpr std::size_t kMaxStops = 16;
constexpr std::size_t kMaxStopBytes = 1024;

Json field_or_null(const Json& object, const char* name) { return object.value(name, Json()); }

std::string text_of_message(const Json& message) {
  Json content = field_or_null(message, "content");
  if (content.is_string()) return content;
  std::string text;
  for (const Json& part : content)
    if (part.is_object() && field_or_null(part, "text").is_string()) text += part["text"].get<std::string>();
  return text;
}

// The gateway has no chat template. A model that has one applies it to "messages".
std::string transcript_of(const Json& messages) {
  if (messages.size() == 1) return text_of_message(messages[0]);
  std::string text;
  for (const Json& message : messages)
    text += fmt::format("{}: {}\n", message.at("role").get<std::string>(), text_of_message(message));
  return text + "assistant:";
}

std::string prompt_of(const Json& prompt) {
  const Json& text = prompt.is_array() && prompt.size() == 1 ? prompt[0] : prompt;
  if (!text.is_string()) throw ApiError{400, "prompt must be a single string for this model", "prompt"};
  return text;
}

std::uint64_t max_tokens_of(const Json& body) {
  for (const char* name : {"max_completion_tokens", "max_tokens"}) {
    Json limit = field_or_null(body, name);
    if (limit.is_null()) continue;
    if (limit.is_number_unsigned() && limit != 0) return limit;
    throw ApiError{
        400, fmt::format("{} must be an integer of at least 1, got {:.100}", name, text::dump_json(limit)),
        name};
  }
  return UINT64_MAX;
}

std::vector<std::string> stops_of(const Json& body) {
  std::vector<std::string> out;
  for (const Json& stop : field_or_null(body, "stop")) {  // A string counts as a list of one.
    if (!stop.is_string() || stop.get_ref<const std::string&>().size() > kMaxStopBytes ||
        out.size() == kMaxStops)
      throw ApiError{400, "stop must be a string or up to 16 strings, of at most 1024 bytes each", "stop"};
    if (!stop.get_ref<const std::string&>().empty()) out.push_back(stop);
  }
  return out;
}

std::uint64_t count_words(const std::string& text) {
  std::istringstream in(text);
  std::uint64_t count = 0;
  for (std::string word; in >> word;) ++count;
  return count;
}

}  // namespace

struct Completion::State {
  bool is_chat = false;
  bool is_stream = false;
  bool includes_usage = false;
  Json head;     // The fields that all events share.
  Json request;  // For the model.
  std::uint64_t max_tokens = 0;
  std::vector<std::string> stops;
  std::uint64_t prompt_words = 0;
  std::uint64_t chunks = 0;  // Those with text.
  std::string text;          // For a stream, only the part that has not been sent.
  Json tool_calls = Json::array();
  Json other_fields = Json::array();  // Of the chunks that have not been sent.
  Json reported_usage;
  std::string finish_reason;
  bool is_complete = false;
  bool has_sent_role = false;

  void append(const std::string& more) {
    std::size_t from = text.size() - std::min(text.size(), kMaxStopBytes);
    text += more;
    ++chunks;
    std::size_t end = std::string::npos;
    for (const std::string& stop : stops) end = std::min(end, text.find(stop, from));
    if (end == std::string::npos) return;
    text.resize(end);
    complete("stop");
  }

  // A call with the index of an earlier one continues its arguments. Returns the call with its index.
  Json add_tool_call(Json call) {
    auto index = call.is_object() ? call.value("index", Json(tool_calls.size())) : Json();
    if (!index.is_number_unsigned() || index > tool_calls.size() || !call["function"].is_object() ||
        !call["function"].value("arguments", Json("")).is_string()) {
      throw ApiError{500,
                     "the model failed: tool_calls must be a list of objects with a `function` whose "
                     "`arguments` are a string, and with consecutive indices"};
    }
    call.erase("index");
    if (index == tool_calls.size()) {
      tool_calls.push_back(call);
    } else {
      Json& function = tool_calls[index.get<std::size_t>()]["function"];
      function["arguments"] = function.value("arguments", "") + call["function"].value("arguments", "");
    }
    call["index"] = index;
    return call;
  }

  void complete(const char* reason) {
    is_complete = true;
    finish_reason = reason;
  }

  // Keeps the end of the text if a stop sequence could begin there.
  std::string take_sendable() {
    std::size_t size = text.size();
    for (std::size_t at = size - std::min(size, kMaxStopBytes); at < size && !is_complete; ++at) {
      std::string_view rest = std::string_view(text).substr(at);
      if (std::ranges::any_of(stops, [&](const std::string& stop) { return stop.starts_with(rest); }))
        size = at;
    }
    std::string out = text.substr(0, size);
    text.erase(0, size);
    return out;
  }

  Json with_choice(const std::string& content, const Json& calls, const Json& reason) {
    Json choice = {{"index", 0}, {"logprobs", nullptr}, {"finish_reason", reason}};
    if (is_chat) {
      Json& message = choice[is_stream ? "delta" : "message"] = Json::object();
      if (!std::exchange(has_sent_role, true)) message["role"] = "assistant";
      if (!content.empty() || !is_stream) message["content"] = content;
      if (!calls.empty()) message["tool_calls"] = calls;
    } else {
      choice["text"] = content;
    }
    Json out = head;
    out["choices"] = Json::array({choice});
    if (!other_fields.empty()) out["model_outputs"] = std::exchange(other_fields, Json::array());
    return out;
  }

  Json usage() const {
    Json out = reported_usage.is_object() ? reported_usage : Json::object();
    for (auto [name, estimate] : {std::pair{"prompt_tokens", prompt_words}, {"completion_tokens", chunks}}) {
      if (field_or_null(out, name).is_number_unsigned()) continue;
      out[name] = estimate;
      out["estimated"] = true;
    }
    out["total_tokens"] =
        out["prompt_tokens"].get<std::uint64_t>() + out["completion_tokens"].get<std::uint64_t>();
    return out;
  }

  static std::string event(const Json& json) { return "data: " + text::dump_json(json) + "\n\n"; }
};

Completion::Completion(const ApiRequest& request, const std::string& body, const std::string& id,
                       std::int64_t created)
    : state_(std::make_unique<State>()) {
  State& state = *state_;
  state.is_chat = request.route == ApiRoute::chat;
  state.is_stream = request.is_stream;
  state.includes_usage = request.includes_usage;
  const char* chat_object = request.is_stream ? "chat.completion.chunk" : "chat.completion";
  state.head = {{"id", (state.is_chat ? "chatcmpl-" : "cmpl-") + id},
                {"object", state.is_chat ? chat_object : "text_completion"},
                {"created", created},
                {"model", request.model}};
  Json fields = Json::parse(body);
  if (Json n = field_or_null(fields, "n"); !n.is_null() && n != 1)
    throw ApiError{400, fmt::format("n must be 1 for this model, got {:.100}", text::dump_json(n)), "n"};
  state.max_tokens = max_tokens_of(fields);
  state.stops = stops_of(fields);
  std::string prompt = state.is_chat ? transcript_of(fields["messages"]) : prompt_of(fields["prompt"]);
  state.prompt_words = count_words(prompt);
  state.request["text_input"] = std::move(prompt);
  if (state.is_chat) state.request["messages"] = std::move(fields["messages"]);
  for (const char* name : {"model", "messages", "prompt", "stream", "stream_options"}) fields.erase(name);
  if (state.max_tokens != UINT64_MAX) fields["max_tokens"] = state.max_tokens;
  state.request["parameters"] = std::move(fields);
}

Completion::~Completion() = default;

std::string Completion::model_request() const { return text::dump_json(state_->request); }

std::string Completion::add(const std::string& chunk) {
  State& state = *state_;
  if (state.is_complete) return "";
  Json fields = Json::parse(chunk, nullptr, false);
  if (!fields.is_object()) throw ApiError{500, "the model failed: a chunk must be a JSON object"};
  const Json& text = fields["text_output"];
  if (!text.is_null() && !text.is_string())
    throw ApiError{500,
                   fmt::format("the model failed: text_output must be a string, got {}", text.type_name())};
  if (fields["usage"].is_object()) state.reported_usage = fields["usage"];
  if (fields["finish_reason"].is_string()) state.finish_reason = fields["finish_reason"];
  bool has_text = text.is_string() && !text.get_ref<const std::string&>().empty();
  // Each chunk has at least one token. A model that obeys the limit can still report its usage afterward.
  if (has_text && state.chunks == state.max_tokens)
    state.complete("length");
  else if (has_text)
    state.append(text);
  Json calls = Json::array();
  for (const Json& call : fields["tool_calls"]) calls.push_back(state.add_tool_call(call));
  for (const char* known : {"text_output", "usage", "finish_reason", "tool_calls"}) fields.erase(known);
  if (!fields.empty()) state.other_fields.push_back(std::move(fields));
  if (!state.is_stream) return "";
  std::string sendable = state.take_sendable();
  return sendable.empty() && calls.empty() && state.other_fields.empty()
             ? ""
             : State::event(state.with_choice(sendable, calls, nullptr));
}

bool Completion::is_complete() const { return state_->is_complete; }

std::string Completion::finish() {
  State& state = *state_;
  if (state.finish_reason.empty() && !state.tool_calls.empty()) state.finish_reason = "tool_calls";
  if (state.finish_reason.empty())
    state.finish_reason = usage().completion >= state.max_tokens ? "length" : "stop";
  Json last = state.with_choice(state.text, state.is_stream ? Json() : state.tool_calls, state.finish_reason);
  std::string events = state.is_stream ? State::event(last) : "";
  last["usage"] = state.usage();
  if (!state.is_stream) return text::dump_json(last);
  last["choices"] = Json::array();
  last.erase("model_outputs");
  return state.includes_usage ? events + State::event(last) : events;
}

TokenUsage Completion::usage() const {
  return TokenUsage::parse(text::dump_json(state_->usage())).value_or(TokenUsage());
}

}  // namespace troupe::serve
