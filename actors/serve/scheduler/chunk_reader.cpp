#include "actors/serve/scheduler/chunk_reader.h"

namespace troupe::serve {

void ChunkReader::start_attempt() {
  if (std::exchange(has_chunks_, false)) client_->restart();
}

void ChunkReader::finish(const Outcome& outcome) {
  if (outcome.status == 200) on_success_();
  client_->finish(outcome);
}

bool ChunkReader::has_output() const { return client_->has_stream(); }

bool ChunkReader::is_unwanted() const { return client_->is_unwanted(); }

bool ChunkReader::is_congested() const { return client_->is_congested(); }

std::optional<Outcome> ChunkReader::read(const EnginePart& part) {
  if (std::optional<Outcome> outcome = link_outcome(part)) return outcome;
  has_chunks_ = true;
  return client_->add(part.data) ? std::nullopt : std::optional(Outcome());
}

}  // namespace troupe::serve
