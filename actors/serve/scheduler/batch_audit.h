// Establishes that a model gives a request the same response in a batch as alone. The host runs the requests
// that this class names alone too, and stops batching at the first difference.
//
// Pure. Owner: a Host. Thread: any.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <mutex>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "troupe/serve.h"

namespace troupe::serve {

// Returns how the outputs differ by more than rounding, or an empty string.
std::string describe_difference(const Values& alone, const Values& together);
// Returns why the outputs of a call cannot be divided among its rows, or an empty string.
std::string describe_missing_rows(const Values& outputs, std::int64_t rows);
// Returns requests with different values and numbers of rows, or none if the model does not declare rows.
std::vector<Values> generate_requests(const Signature& signature);

class BatchAudit {
 public:
  // The position of an input, and its smallest and largest order of magnitude among the requests of a batch.
  using Contrast = std::tuple<std::size_t, std::uint32_t, std::uint32_t>;

  // Returns the positions of the requests of a batch that must also run alone. `kind` is as in BatchQueue.
  std::vector<std::size_t> choose(std::uint64_t kind, const std::vector<const Values*>& requests);
  // Records that several chosen requests of the batch have got the responses that they get alone.
  void confirm(std::uint64_t kind, const std::vector<const Values*>& requests);
  // Returns how the names, datatypes or row shapes differ from those of earlier outputs of this kind, or an
  // empty string. If they depend on the values of a request, they depend on its neighbors in a batch.
  std::string check_form(std::uint64_t kind, const Values& outputs);

  // Returns false if batching had already been refused.
  bool refuse(const std::string& why);
  bool allows_batches() const { return !is_refused_.load(std::memory_order_relaxed); }
  std::string refusal() const;

 private:
  struct Kind {
    std::vector<Port> form;
    std::set<Contrast> contrasts;  // Those of the confirmed batches.
    bool is_confirmed = false;
    bool is_confirmed_with_variety = false;
  };
  Kind& entry_of(std::uint64_t kind);  // Requires the lock.

  mutable std::mutex mutex_;
  std::map<std::uint64_t, Kind> kinds_;
  std::size_t varied_confirmations_ = 0;
  std::size_t unchecked_batches_ = 0;
  std::string refusal_;
  std::atomic<bool> is_refused_{false};
};

}  // namespace troupe::serve
