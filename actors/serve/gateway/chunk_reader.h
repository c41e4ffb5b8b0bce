// Reads the response of a Python model with an async generate(). Each line is {"piece": {…}}, {"end": true}
// or
// {"error": "…", "is_input": bool}.
//
// Owner and thread: as in dispatcher.h.
#pragma once

#include <functional>
#include <string>

#include "actors/serve/gateway/dispatcher.h"

namespace troupe::serve {

// The client of a generation. `on_piece` never runs during or after `on_outcome`.
struct GenerationClient {
  bool is_stream = false;
  OnPiece on_piece;
  std::function<bool()> is_unwanted;
  std::function<bool()> is_congested;
  OnOutcome on_outcome;
};

class ChunkReader final : public ResponseReader {
 public:
  explicit ChunkReader(GenerationClient client) : client_(std::move(client)) {}

  void start_attempt() override { unread_.clear(); }
  std::optional<Outcome> read(const EnginePart& part) override;
  void finish(const Outcome& outcome) override { client_.on_outcome(outcome); }
  bool has_output() const override { return has_output_; }
  bool is_unwanted() const override { return client_.is_unwanted(); }
  bool is_congested() const override { return client_.is_congested(); }

 private:
  std::optional<Outcome> read_line(std::string_view line);

  GenerationClient client_;
  std::string unread_;
  bool has_output_ = false;
};

}  // namespace troupe::serve
