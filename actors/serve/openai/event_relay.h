// Turns the server-sent events of an engine into those for the client. It sets the model's name, removes
// token counts that the client has not asked for, and recognizes errors and the end.
//
// Pure. Owner: one attempt of a request. Thread: one at a time.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "actors/serve/openai/errors.h"
#include "actors/serve/openai/usage.h"

namespace troupe::serve {

class EventRelay {
 public:
  // The events of routes other than the completions pass unchanged, apart from the model's name.
  EventRelay(std::string_view model, bool includes_usage, bool is_completion = true);

  void feed(std::string_view bytes);
  // Returns the complete events so far, without `[DONE]`. Events before the first token are held back until
  // that token, so that the request can still move to another replica.
  std::string take();

  bool has_started() const { return has_started_; }
  bool is_done() const { return is_done_; }            // The engine has sent `[DONE]` or an error.
  bool has_finished() const { return has_finished_; }  // It has sent a finish_reason or its equivalent.
  std::uint64_t token_events() const { return token_events_; }
  const std::optional<ApiError>& error() const { return error_; }
  const std::optional<TokenUsage>& usage() const { return usage_; }

 private:
  void read_line(std::string_view line);
  void end_event();
  void append_event(std::string_view data);
  void relay_choices(JsonObject& event);
  void pass_event(JsonObject& event);

  std::string quoted_model_;
  bool includes_usage_;
  bool is_completion_;
  std::string line_;          // The last one, while it is incomplete.
  std::string data_;          // Of the current event.
  std::string other_fields_;  // Its other lines.
  std::string output_;
  bool has_started_ = false;
  bool is_done_ = false;
  bool has_finished_ = false;
  bool has_last_event_ = false;  // The stream is of a kind that marks its end.
  std::uint64_t token_events_ = 0;
  std::optional<ApiError> error_;
  std::optional<TokenUsage> usage_;
};

}  // namespace troupe::serve
