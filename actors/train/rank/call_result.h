// Calls of ranks, to which a loss is an answer too. Any thread; they wait.
#pragma once

#include <optional>
#include <stdexcept>
#include <string>

#include "troupe/errors.h"
#include "troupe/future.h"

namespace troupe::train {

// Of a rank that was made again since it was prepared.
struct RankRestarted : std::runtime_error {
  RankRestarted() : std::runtime_error("the rank was restarted") {}
};

// None: it was lost. What a method throws goes on.
template <class R>
std::optional<R> result_of(Future<R>& future, std::string& problem) {
  try {
    return future.get();
  } catch (const ActorDied& lost) {
    problem = lost.what();
  } catch (const Unavailable& lost) {
    problem = lost.what();
  } catch (const ActorError& thrown) {
    if (!thrown.error().type.ends_with("train::RankRestarted")) throw;
    problem = thrown.what();
  }
  return std::nullopt;
}

}  // namespace troupe::train
