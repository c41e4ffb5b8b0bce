// Serves a chat or text completion from a model with a generate() function: it translates the request, and
// builds the response from the model's chunks.
//
// Pure. Owner: one attempt of a request. Thread: one at a time. Errors: ApiError.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "actors/serve/openai/request.h"
#include "actors/serve/openai/usage.h"

namespace troupe::serve {

class Completion {
 public:
  // `body` has passed read_api_request. `created` is in Unix seconds.
  Completion(const ApiRequest& request, const std::string& body, const std::string& id, std::int64_t created);
  ~Completion();
  Completion(const Completion&) = delete;
  Completion& operator=(const Completion&) = delete;

  // Returns the argument of generate(): {"text_input", "messages", "parameters"}.
  std::string model_request() const;
  // Takes a chunk of the model. For a stream, it returns the events to send.
  std::string add(const std::string& chunk);
  // Returns whether max_tokens or a stop sequence has ended the text.
  bool is_complete() const;
  // Returns the last events without `[DONE]`, or the whole response.
  std::string finish();
  TokenUsage usage() const;

 private:
  struct State;
  std::unique_ptr<State> state_;
};

}  // namespace troupe::serve
