// Asks a deployment for its verdict on texts. The requests take the same routes as those of a client.
//
// Thread: any. No function waits or throws.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "actors/serve/deployment/filter_options.h"
#include "actors/serve/gateway/routes.h"

namespace troupe::serve {

struct Verdict {
  enum class Kind : unsigned char { passed, flagged, failed };
  Kind kind = Kind::passed;
  std::string reason{};  // It may quote a text, so it is not for the client.
  std::string text{};    // The first one that was flagged.
};

struct Question {
  const Router* router = nullptr;
  FilterOptions options;
  std::size_t max_rows = 1;  // Of one request to the judge.
  std::string part;          // "input" or "output".
  std::vector<std::string> texts;
  std::shared_ptr<const Exchange> origin;          // The judge's work is canceled if it becomes unwanted.
  std::function<void(const Verdict&)> on_verdict;  // It runs once, on this thread or later on another one.
};

void ask_judge(Question question);
// Returns whether the request is one that ask_judge() has sent.
bool is_for_judge(const Exchange& exchange);

}  // namespace troupe::serve
